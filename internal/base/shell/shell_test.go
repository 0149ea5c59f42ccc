package shell

import (
	"slices"
	"testing"
)

func TestWord(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"--config-file": "--config-file", "a b": "'a b'", "it's": `'it'\''s'`, "": "''", "$HOME": "'$HOME'", "é": "'é'",
		"static:?peer=a=http://a:1&peer=b": "'static:?peer=a=http://a:1&peer=b'",
		"http://[2001:db8::1]:2380":        "'http://[2001:db8::1]:2380'", "=data": "'=data'", "a=b": "a=b",
	} {
		if got := Word(text); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func TestSplit(t *testing.T) {
	t.Parallel()
	for line, want := range map[string][]string{
		"": nil, "program": {"program"}, " a \t b ": {"a", "b"}, `"/my tools/keys" --name='a b' ""`: {"/my tools/keys", "--name=a b", ""},
		`a\ b "c\"\d" '\' $HOME`: {"a b", `c"\d`, `\`, "$HOME"},
	} {
		if got, err := Split(line); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v; want %q", line, got, err, want)
		}
	}
	if got, err := Split(`a "b`); err == nil {
		t.Errorf("a quote that is not closed: %q", got)
	}
}

func FuzzSplitUndoesWord(f *testing.F) {
	f.Add(`it's "a"`, `\ b`)
	f.Fuzz(func(t *testing.T, a, b string) {
		_, _ = Split(a) // it must not panic
		if got, err := Split(Word(a) + " " + Word(b)); err != nil || !slices.Equal(got, []string{a, b}) {
			t.Errorf("%q and %q: %q, %v", a, b, got, err)
		}
	})
}

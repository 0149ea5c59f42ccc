package snapstore

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func inUTF16(t *testing.T, text string, order unicode.Endianness, mark unicode.BOMPolicy) string {
	t.Helper()
	encoded, err := unicode.UTF16(order, mark).NewEncoder().String(text)
	require.NoError(t, err)
	return encoded
}

func TestValueOfASecret(t *testing.T) {
	for text, want := range map[string]string{
		" a/b+c=":         "a/b+c=",
		"\ta b \t":        "a b",
		" a#b":            "a#b",
		" a;b":            "a;b",
		" a#":             "a#",
		"#a":              "#a",
		" #a":             "#a",
		" ;a # note":      ";a",
		" # fill in":      "",
		" #\tfill in":     "",
		" a #note":        "a",
		" a ; note":       "a",
		" a\t# note":      "a",
		` a # note \`:     "a",
		` a\`:             `a\`,
		` a\#b\n`:         `a\#b\n`,
		" a%(region)s":    "a%(region)s",
		` "a #b;c"`:       "a #b;c",
		` 'a #b' # it's`:  "a #b",
		` " a "`:          " a ",
		` "a\"`:           `a\`,
		` "'a'"`:          "'a'",
		` """a"b #c"""`:   `a"b #c`,
		` ""`:             "",
		` "a`:             `"a`,
		` a'`:             "a'",
		` "a"b"`:          `"a"b"`,
		` "a"#b`:          `"a"#b`,
		" `a #b`":         "a #b",
		" `a`b`":          "a`b",
		" `a` # or `b`":   "a",
		" `a":             "`a",
		" `a`b":           "`a`b",
		" a`b`":           "a`b`",
		"\u00a0a\u200b":   "a",
		" \u00e4\xe4 # b": "\u00e4\xe4",
	} {
		sections, err := parseSections([]byte("[default]\n" + secretKey + " =" + text + "\nregion = r\n"))
		require.NoError(t, err, text)
		assert.Equal(t, section{secretKey: want, "region": "r"}, sections["default"], text)
	}
}

func TestFileAsPeopleSaveIt(t *testing.T) {
	const plain = "[other]\nname = x\n\n[profile b]\n# note\nname = a\ns3 =\n  style = path\nlast = z\n"
	with := func(old, changed string) string { return strings.ReplaceAll(plain, old, changed) }
	for name, text := range map[string]string{
		"plain":                  plain,
		"byte order mark":        "\ufeff" + plain,
		"two files concatenated": with("[", "\ufeff["),
		"CRLF":                   with("\n", "\r\n"),
		"CR":                     with("\n", "\r"),
		"UTF-16 LE":              inUTF16(t, with("\n", "\r\n"), unicode.LittleEndian, unicode.UseBOM),
		"UTF-16 BE":              inUTF16(t, plain, unicode.BigEndian, unicode.UseBOM),
		"Latin-1 in a comment":   with("note", "f\xfcr"),
		"Ctrl-Z":                 plain + "\x1a",
		"no final newline":       strings.TrimSpace(plain),
		"trailing blanks":        with("\n", " \t\n"),
		"tabs":                   with(" ", "\t"),
		"no spaces":              with(" = ", "="),
		"colons":                 with(" =", ":"),
		"all indented":           "    " + with("\n", "\n    "),
		"capitals":               with("name", "NAME"),
		"quoted names":           with("name", `"name"`),
		"spaces in brackets":     with("[profile b]", "[ profile  b ]"),
		"comments everywhere":    with("\n", " ; see [c]\n"),
		"repeated name":          with("# note", "name = old"),
		"repeated section":       with("last", "[other]\n[profile b]\nlast"),
		"value of several lines": with("  style", "  more\n  style"),
	} {
		sections, err := parseSections([]byte(text))
		require.NoError(t, err, name)
		assert.Equal(t, section{"name": "a", "s3": "", "s3.style": "path", "last": "z"}, sections["profile b"], name)
	}
}

func TestValuesOfOtherSettings(t *testing.T) {
	for _, tt := range []struct{ text, section, name, want string }{
		{text: "aws_session_token = #none", name: sessionToken, want: ""},
		{text: `region = "r`, name: "region", want: "r"},
		{text: `credential_process = "./get #keys" "a" # note`, name: "credential_process", want: `"./get #keys" "a"`},
		{text: "s3 =\n  style = 'path' ; note", name: "s3.style", want: "path"},
		{text: "[services s]\n s3 =\n url = a\n sts =\n url = b", section: "services s", name: "s3.url", want: "a"},
	} {
		sections, err := parseSections([]byte(tt.text))
		require.NoError(t, err, tt.text)
		assert.Equal(t, tt.want, sections[tt.section][tt.name], tt.text)
	}
}

func TestWrappedValue(t *testing.T) {
	const command = credentialProcess
	for name, tt := range map[string]struct{ text, name, want string }{
		"a backslash":            {command + " = get \\\n    --account a", command, "get --account a"},
		"several lines":          {command + " = get \\\n  --a=1 \\\n  b=2 \\\n  [ c ]", command, "get --a=1 b=2 [ c ]"},
		"inside quotes":          {command + " = sh -c \"get \\\n  --a\"", command, `sh -c "get --a"`},
		"no indentation":         {command + " = get \\\n--a=1 \\\nhttps://b", command, "get --a=1 https://b"},
		"only indentation":       {command + " = get\n  --a 1\n  --b=2", command, "get --a 1 --b=2"},
		"CRLF and blanks":        {command + " = get \\ \r\n  --a\r", command, "get --a"},
		"comments":               {command + " = get \\\n  # --a \\\n  --b # note", command, "get --b"},
		"another setting":        {"scopes = a,\\\n  b", "scopes", "a,b"},
		"a directory":            {command + ` = get C:\keys\`, command, `get C:\keys\`},
		"a blank line":           {command + " = get \\\n\n  other = x", "other", "x"},
		"an indented setting":    {command + " = get\n  other = x", "other", "x"},
		"a setting after a path": {"ca_bundle = C:\\certs\\\n  other = x", "other", "x"},
		"a secret":               {secretKey + " = a\\\n  --b=2", secretKey, `a\`},
	} {
		sections, err := parseSections([]byte("[default]\n" + tt.text + "\nregion = r\n[next]\n  last = z"))
		require.NoError(t, err, name)
		assert.Equal(t, tt.want, sections["default"][tt.name], name)
		assert.Equal(t, "r", sections["default"]["region"], name)
		assert.Equal(t, section{"last": "z"}, sections["next"], name)
	}
}

func TestSyntaxErrorNamesOnlyTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"[default]\r\nSECRET\r\n": "line 2 is neither [section] nor name = value",
		"[default]\n= SECRET":     "line 2 is neither [section] nor name = value",
		"[default SECRET":         "line 1 lacks the ] after the section's name",
		inUTF16(t, "[default]\n", unicode.LittleEndian, unicode.IgnoreBOM): "line 1 is not UTF-8 text",
	} {
		_, err := parseSections([]byte(text))
		assert.EqualError(t, err, want)
	}
}

// FuzzParseSections checks that any text is parsed or refused, and that a secret of one word without
// quotes is read as it is.
func FuzzParseSections(f *testing.F) {
	for _, text := range []string{"a#b;c\\", "[a]\nb =\n c = `d", "\xff\xfe[\x00", `"`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := parseSections([]byte(text)); err != nil {
			assert.Regexp(t, `^line \d+ `, err.Error())
		}
		if strings.ContainsFunc(text, isBlank) || strings.ContainsAny(text, "\"'`\x00") {
			return
		}
		sections, err := parseSections([]byte(secretKey + "=" + text))
		require.NoError(t, err)
		assert.Equal(t, text, sections[""][secretKey])
	})
}

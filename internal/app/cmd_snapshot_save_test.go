package app

import (
	"strings"
	"testing"
	"time"
)

func TestParseDays(t *testing.T) {
	for text, want := range map[string]time.Duration{"": 0, "0": 0, "50m": 50 * time.Minute, "7d": 168 * time.Hour, "1d12h": 36 * time.Hour} {
		if got, ok := parseDays(text); !ok || got != want {
			t.Errorf("%q is %s, %v", text, got, ok)
		}
	}
	for _, text := range []string{"7", "d", "-1d", "1d-1h", "1.5d", "1h1d", "7days", "1w", "999999d", "65535d2000000h"} {
		if got, ok := parseDays(text); ok {
			t.Errorf("%q is read as %s", text, got)
		}
	}
}

func TestFlagsFirst(t *testing.T) {
	program := (&app{}).cli()
	for line, want := range map[string]string{
		"snapshot save dir --keep 3 --s3-instance-role -o=json": "snapshot save --keep 3 --s3-instance-role -o=json -- dir",
		"--log-level warn snapshot list --s3-instance-role dir": "--log-level warn snapshot list --s3-instance-role -- dir",
		"snapshot save --password -- dir -- --keep":             "snapshot save --password -- -- dir --keep",
		"snapshot save dir --metrics-file":                      "snapshot save --metrics-file",
		"snapshot save dir --generate-bash-completion":          "",
		"snapshot other dir -o json":                            "snapshot other",
		"members --timeout 1s remove a --dry-run b":             "members remove --timeout 1s --dry-run -- a b",
		"members --user remove":                                 "members --user remove --",
		"exec etcd --name a":                                    "",
		"exec -- snapshot save dir --keep 3":                    "",
		"--log-level":                                           "",
	} {
		if want == "" {
			want = line
		}
		if got := strings.Join(flagsFirst(program, (&app{}).commands(), strings.Fields("etcdinit "+line))[1:], " "); got != want {
			t.Errorf("%s becomes %s, want %s", line, got, want)
		}
	}
}

package discovery_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/discovery"
)

// Programs that use this package directly log these errors without etcdinit's redaction.
func TestErrorOfInvalidSourceOmitsSecrets(t *testing.T) {
	const secret = "zq7"
	for source, want := range map[string]string{
		"exec:cmdb?env=API_TOKEN=zq7":                 "env=API_TOKEN must not include a value",
		"exec:cmdb?env=API_TOKEN%3Dzq7":               "env=API_TOKEN must not include a value",
		"exec:cmdb?env=API_TOKEN:zq7":                 "name of one environment variable",
		"exec:cmdb?env=zq7-a":                         "name of one environment variable",
		"exec:cmdb?env=zq7==":                         "name of one environment variable",
		"exec:cmdb&token=zq7":                         `"cmdb&…" is no plugin name`,
		"exec:cmdb token=zq7":                         "no plugin name",
		"exec:user:zq7@cmdb":                          "no plugin name",
		"exec:/opt/cmdb&token=zq7":                    "a name and not a path",
		"exec:cmdb?timeout=5s?token=zq7":              "timeout=5s?… is not a duration",
		"exec:cmdb?etcdinit-token:zq7":                "reserved",
		"exec:cmdb?token:zq7&token:zq7":               "2 times",
		"exec:cmdb?token=a%zq7":                       "invalid URL escape",
		"exec:cmdb#token=zq7":                         "fragment",
		"cmdb?token=zq7":                              "no scheme",
		"cmdb?token=zq7:a":                            `unknown scheme "cmdb?…"`,
		"zq7@example.org":                             "no scheme",
		"user:zq7@example.org":                        "unknown scheme",
		"htps://user:zq7?a@example.org":               "unknown scheme",
		"https://zq7@example.org":                     `"https://…@example.org"`,
		"https://user:zq7#a@example.org":              "password",
		"https://example.org&token=zq7":               "must follow a '?'",
		"https://example.org:443&token=zq7":           "must follow a '?'",
		"https://example.org?etcdinit-token-file=zq7": "etcdinit-token-file: the value is not an absolute path",
		"https://example.org?etcdinit-token-file:zq7": "unknown",
		"srv://example.org?token:zq7":                 "unknown",
		"dns://example.org;token=zq7":                 "must follow a '?'",
		"file:///peers.yaml?token=zq7":                "absolute path",
		"static:?token:zq7":                           "unknown option",
		"static:?peer=a=https://user:zq7@a:2380":      `peer 1: URL "https://…@a:2380"`,
		"static:?peer=a=https://a:2380?token=zq7":     "a query is not allowed",
	} {
		t.Run(source, func(t *testing.T) {
			_, err := everything().Open(source, discovery.Env{})
			require.ErrorContains(t, err, want)
			assert.NotContains(t, err.Error(), secret[:2]) // net/url quotes two characters of an invalid escape.
		})
	}
}

package snapstore

import (
	"os"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// withAWSFiles makes the files "config" and "credentials" those of the profile b. It returns a client's
// store whose requests never leave the process.
func withAWSFiles(t *testing.T, configText, credentialsText, env string) Store {
	t.Helper()
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("config", []byte(configText), 0o600))
	require.NoError(t, os.WriteFile("credentials", []byte(credentialsText), 0o600))
	setEnv(t, "http://127.0.0.1:1", "AWS_REGION=r AWS_PROFILE=b AWS_CONFIG_FILE=config AWS_SHARED_CREDENTIALS_FILE=credentials "+env)
	return offline(Options{Getenv: os.Getenv, Attempts: 1}, &fakeAWS{})
}

// keysOf returns the keys with which the store would sign a request now.
func keysOf(t *testing.T, store Store) credentials.Value {
	t.Helper()
	b, ok := store.(*bucket)
	require.True(t, ok)
	client, err := b.client()
	require.NoError(t, err)
	keys, err := client.GetCreds()
	require.NoError(t, err)
	return keys
}

func keyPair(id string) string {
	return "aws_access_key_id = " + id + "\naws_secret_access_key = SECRET#" + id + "\n"
}

func TestKeysOfAProfile(t *testing.T) {
	const token = "aws_session_token = T\n"
	for _, tt := range []struct{ name, config, credentials, env, token string }{
		{name: "credentials file", credentials: "[b]\n" + keyPair("A") + token, token: "T"},
		{name: "config file", config: "[profile b]\n" + keyPair("A")},
		{name: "capitals", credentials: "[b]\nAWS_ACCESS_KEY_ID=A\nAWS_SECRET_ACCESS_KEY=SECRET#A\n"},
		{name: "the token stays with its keys", config: "[profile b]\n" + keyPair("B") + token, credentials: "[b]\n" + keyPair("A")},
		{name: "half a pair replaces nothing", config: "[profile b]\n" + keyPair("A"), credentials: "[b]\naws_access_key_id = B\n"},
		{name: "both spellings in credentials", credentials: "[b]\n" + keyPair("A") + "[profile b]\n" + keyPair("B")},
		{name: "both spellings in config", config: "[profile b]\n" + keyPair("A") + "[b]\n" + keyPair("B")},
		{name: "keys come before SSO", config: "[profile b]\nsso_role_name = r\n", credentials: "[b]\n" + keyPair("A")},
		{name: "the home is no directory", credentials: "[b]\n" + keyPair("A"), env: "AWS_CONFIG_FILE= HOME=/dev/null"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			keys := keysOf(t, withAWSFiles(t, tt.config, tt.credentials, tt.env))
			assert.Equal(t, "A", keys.AccessKeyID)
			assert.Equal(t, "SECRET#A", keys.SecretAccessKey)
			assert.Equal(t, tt.token, keys.SessionToken)
		})
	}
}

func TestKeysThatAWSIgnoresReplaceNoOtherSource(t *testing.T) {
	const sso = "sso_role_name = r\n"
	const process = "credential_process = get keys\n"
	keys := keyPair("A")
	for _, tt := range []struct{ name, config, credentials, env, want string }{
		{name: "SSO", config: "[profile b]\n" + sso + "[b]\n" + keys, want: "sso_role_name"},
		{
			name: "process", config: "[profile b]\n" + process, credentials: "[profile b]\n" + keys,
			want: "credential_process",
		},
		{
			name: "two defaults", config: "[profile default]\n" + sso + "[default]\n" + keys,
			env: "AWS_PROFILE=", want: "sso_role_name",
		},
		{
			name: "one default", config: "[default]\n" + keys, credentials: "[default]\n" + process,
			env: "AWS_PROFILE=", want: "the AWS profile default in config",
		},
		{
			name: "no other source", config: "[profile b]\nregion = r\n[b]\n" + keys,
			want: "the AWS profile b in config",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b, ok := withAWSFiles(t, tt.config, tt.credentials, tt.env).(*bucket)
			require.True(t, ok)
			client, err := b.client()
			require.NoError(t, err)
			assert.Regexp(t, "^"+tt.want, client.keyOrigin)
		})
	}
}

// Root can enter any directory, so for root the row with /dev/null above stands for this case.
func TestKeysBesideAClosedHome(t *testing.T) {
	store := withAWSFiles(t, "", "[b]\n"+keyPair("A"), "AWS_CONFIG_FILE= HOME=home/etcd")
	require.NoError(t, os.Mkdir("home", 0))
	assert.Equal(t, "A", keysOf(t, store).AccessKeyID)
}

func TestRotatedKeysAreUsed(t *testing.T) {
	store := withAWSFiles(t, "", "[b]\n"+keyPair("OLD"), "")
	assert.Equal(t, "OLD", keysOf(t, store).AccessKeyID)
	for _, halfWritten := range []string{"", "[b", "[b]\naws_access_key_id = NEW\n"} {
		require.NoError(t, os.WriteFile("credentials", []byte(halfWritten), 0o600))
		_, err := store.List(t.Context())
		assert.True(t, IsTemporary(err), "%q: %v", halfWritten, err)
		assert.ErrorContains(t, err, "the AWS profile b in credentials")
	}
	require.NoError(t, os.WriteFile("credentials", []byte("[b]\n"+keyPair("NEW")), 0o600))
	assert.Equal(t, "NEW", keysOf(t, store).AccessKeyID)
}

func TestProfileErrorsNameTheFileAndNoSecret(t *testing.T) {
	const sso = "[profile b]\nsso_role_name = r\nsso_account_id = 1\nsso_start_url = u\n"
	for _, tt := range []struct{ name, config, credentials, env, want string }{
		{name: "syntax", credentials: "[b]\nSECRET#\n", want: "credentials is not a valid .* profile b .*line 2"},
		{name: "one key", credentials: "[b]\naws_secret_access_key =\n SECRET#\naws_access_key_id = A", want: "b in credentials has only one"},
		{name: "control character", credentials: "[b]\n" + keyPair("A\x01"), want: "profile b in credentials contains binary"},
		{name: "another profile", credentials: "[c]\n" + keyPair("A"), want: `no profile b.*credentials has no aws_access_key_id under \[b\]`},
		{name: "no section", credentials: keyPair("A"), env: "AWS_PROFILE=", want: `credentials has no aws_access_key_id under \[default\]`},
		{name: "no file", env: "AWS_PROFILE= AWS_SHARED_CREDENTIALS_FILE=typo", want: "no credentials for S3.*typo: no such file"},
		{name: "a directory", env: "AWS_SHARED_CREDENTIALS_FILE=/", want: "for the profile b.*/: is a directory"},
		{name: "SSO without a login", config: sso, want: "profile b in config.*aws sso login"},
		{name: "SSO beside a backtick", config: sso, credentials: "[c]\nkey = `SECRET#", want: "credentials cannot be parsed for SSO .* b"},
		{name: "SSO in capitals", config: "[profile b]\nSSO_ROLE_NAME = r\n", want: "profile b in config gave no credentials"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := withAWSFiles(t, tt.config, tt.credentials, tt.env).List(t.Context())
			wantReason(t, err, exit.Config, "backup-settings")
			text := exit.Describe(err).Text()
			assert.Regexp(t, "(?s)"+tt.want, text)
			assert.NotContains(t, text, "SECRET#")
		})
	}
}

func TestOutputOfCredentialProcessIsLimited(t *testing.T) {
	const keys = `echo '{"AccessKeyId": "A", "SecretAccessKey": "s"}'`
	const flood = "head -c 3000000 /dev/zero | tr '\\0' '\\n'"
	for _, tt := range []struct{ name, script, want string }{
		{name: "too much output", script: keys + "; " + flood + "; exec sleep 600", want: "profile b in config printed more than 1 MiB"},
		{name: "a long log", script: flood + " >&2; " + keys},
		{name: "a failure after a long log", script: flood + " >&2; echo sealed >&2; exit 1", want: `"sealed"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			store := withAWSFiles(t, "[profile b]\ncredential_process = sh script\n", "", "")
			require.NoError(t, os.WriteFile("script", []byte(tt.script), 0o600))
			_, err := store.List(t.Context())
			if tt.want == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, tt.want)
			}
		})
	}
}

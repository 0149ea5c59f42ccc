package app

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/etcdinit/etcdinit/internal/app/settings"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// passwordFileLimit is the size in bytes of the largest password file.
const passwordFileLimit = 4 << 10

// readLogin sets the user, and the password or the name of its file. A password file without a user is root's.
func readLogin(given *settings.Resolved, access *etcdclient.Access) error {
	user := given.Get("user")
	password := given.Get("password")
	file := given.Get("password-file")
	if name, own, found := strings.Cut(user.Value, ":"); found && user.Origin > password.Origin {
		user.Value = name
		password = settings.Setting{Value: own, Origin: user.Origin}
	}
	switch {
	case file.Origin > password.Origin:
		user.Value = cmp.Or(user.Value, etcdclient.Root)
		password.Value = ""
		access.PasswordFile = file.Value
	case file.Origin != settings.Default && file.Origin == password.Origin:
		return exit.UsageWithHints("both a password and a password file are set", "remove one of the two")
	case user.Value != "" && password.Origin == settings.Default:
		return exit.UsageWithHints(fmt.Sprintf("user %q has no password", user.Value),
			"set --password-file, ETCDINIT_PASSWORD_FILE or ETCDINIT_PASSWORD, or write NAME:PASSWORD")
	}
	access.User = user.Value
	access.Password = password.Value
	return nil
}

// readPassword returns the only line of a file. Spaces are part of the password.
func readPassword(ctx context.Context, path string) (string, error) {
	const hint = "set --password-file or ETCDINIT_PASSWORD_FILE to a readable file with the password as its only line"
	data, err := smallfile.ReadWithin(ctx, path, passwordFileLimit)
	if err != nil {
		return "", exit.UsageWithHints("cannot read the password file: "+err.Error(), hint)
	}
	password := strings.TrimRight(string(smallfile.DecodeText(data)), "\r\n")
	switch {
	case password == "":
		return "", exit.UsageWithHints("the password file "+path+" is empty", hint)
	case !utf8.ValidString(password) || strings.Contains(password, "\x00"):
		return "", exit.UsageWithHints("the password file "+path+" is not UTF-8 text", hint)
	case strings.ContainsAny(password, "\r\n"):
		return "", exit.UsageWithHints("the password file "+path+" has more than one line", hint)
	}
	return password, nil
}

package app

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// passwordFileLimit is the size in bytes of the largest password file.
const passwordFileLimit = 4 << 10

// readLogin sets the user, and the password or the name of its file. A password file without a user is root's.
func (a *app) readLogin(o *accessOptions, access *etcdclient.Access) error {
	user, userFrom := a.flagOrVariable("user", o.user)
	password, passwordFrom := a.flagOrVariable("password", o.password)
	file, fileFrom := a.flagOrVariable("password-file", o.passwordFile)
	if name, own, found := strings.Cut(user, ":"); found && userFrom > passwordFrom {
		user = name
		password = own
		passwordFrom = userFrom
	}
	switch {
	case fileFrom > passwordFrom:
		user = cmp.Or(user, etcdclient.Root)
		password = ""
		access.PasswordFile = file
	case fileFrom != unset && fileFrom == passwordFrom:
		return usageWithHints("both a password and a password file are set", "remove one of the two")
	case user != "" && passwordFrom == unset:
		return usageWithHints(fmt.Sprintf("user %q has no password", user),
			"set --password-file, ETCDINIT_PASSWORD_FILE or ETCDINIT_PASSWORD, or write NAME:PASSWORD")
	}
	access.User = user
	access.Password = password
	return nil
}

// readPassword returns the only line of a file. Spaces are part of the password.
func readPassword(ctx context.Context, path string) (string, error) {
	const hint = "set --password-file or ETCDINIT_PASSWORD_FILE to a readable file with the password as its only line"
	data, err := smallfile.ReadWithin(ctx, path, passwordFileLimit)
	if err != nil {
		return "", usageWithHints("cannot read the password file: "+err.Error(), hint)
	}
	password := strings.TrimRight(strings.TrimPrefix(string(data), "\ufeff"), "\r\n")
	switch {
	case password == "":
		return "", usageWithHints("the password file "+path+" is empty", hint)
	case !utf8.ValidString(password) || strings.Contains(password, "\x00"):
		return "", usageWithHints("the password file "+path+" is not UTF-8 text", hint)
	case strings.ContainsAny(password, "\r\n"):
		return "", usageWithHints("the password file "+path+" has more than one line", hint)
	}
	return password, nil
}

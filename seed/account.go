package seed

import (
	"path/filepath"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
)

// Account describes an etcd user, as stored in a member's database.
type Account struct {
	// Required reports whether authentication is enabled. If it is false, the other fields are empty.
	Required bool
	Exists   bool
	Roles    []string
	// PasswordHash is the bcrypt hash of the password. It is empty for a user who has only a certificate.
	PasswordHash []byte
}

// ReadAccount reads a user's account from the database of a stopped member. It does not write anything.
func ReadAccount(dataDir, user string) (Account, error) {
	auth, err := membersdb.ReadAuth(filepath.Join(dataDir, dbFile), user, lockWait)
	if err != nil {
		return Account{}, readError(err)
	}
	if auth.User == nil {
		return Account{Required: auth.Enabled}, nil
	}
	return Account{Required: true, Exists: true, Roles: auth.User.GetRoles(), PasswordHash: auth.User.GetPassword()}, nil
}

package seed

import (
	"path/filepath"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
)

// Account is what a member's database has about one of etcd's users.
type Account struct {
	// Required means that authentication is on. Otherwise the other fields are empty.
	Required bool
	Exists   bool
	Roles    []string
	// PasswordHash is the bcrypt hash of the password. It is empty for a user who has only a certificate.
	PasswordHash []byte
}

// ReadAccount reads a user's account from the database of a member whose etcd does not run. It writes
// nothing.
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

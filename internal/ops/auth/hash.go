package auth

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"golang.org/x/crypto/bcrypt"
)

// In etcd's bucket authUsers, the key "root" is directly followed by its authpb.User: field 1 is
// the name, and field 2, if there is a password, is a bcrypt hash of 60 bytes.
const (
	rootRecord = "root\x0a\x04root"
	hashField  = "\x12\x3c"
	hashSize   = 60
	recordSize = len(rootRecord) + len(hashField) + hashSize

	// A user without a password continues with its roles or its options. The role root, in another
	// bucket, starts like the user, but has neither.
	roleField    = "\x1a"
	optionsField = "\x22\x02\x08\x01" // no_password
)

// maxHashes limits the memory for a database that is full of such records.
const maxHashes = 16

// rootHashes returns the distinct password hashes of root in a database; "" is a root without a
// password. It searches the stream, because bbolt needs a file, and a Job may have no writable disk.
// Free pages are searched too, so the result may include former passwords.
func rootHashes(db io.Reader) ([]string, error) {
	var hashes []string
	buffer := make([]byte, 1<<16)
	kept := 0
	for {
		n, err := db.Read(buffer[kept:])
		data := buffer[:kept+n]
		for rest := data; ; {
			at := bytes.Index(rest, []byte(rootRecord))
			if at < 0 || len(rest)-at < recordSize {
				break
			}
			rest = rest[at+len(rootRecord):]
			if hash, ok := hashIn(rest); ok && !slices.Contains(hashes, hash) && len(hashes) < maxHashes {
				hashes = append(hashes, hash)
			}
		}
		if errors.Is(err, io.EOF) {
			return hashes, nil
		}
		if err != nil {
			return nil, err
		}
		kept = copy(buffer, data[max(0, len(data)-recordSize):])
	}
}

// hashIn reads the fields that follow a user's name.
func hashIn(fields []byte) (hash string, isUser bool) {
	if rest, ok := bytes.CutPrefix(fields, []byte(hashField+"$2")); ok {
		return "$2" + string(rest[:hashSize-2]), true
	}
	for len(fields) > 2 && fields[0] == roleField[0] {
		fields = fields[min(2+int(fields[1]), len(fields)):]
	}
	return "", bytes.HasPrefix(fields, []byte(optionsField))
}

// matchAll reports whether every hash is one of the password. The current hash is then one, too.
func matchAll(hashes []string, password string) bool {
	return !slices.ContainsFunc(hashes, func(hash string) bool { return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) != nil })
}

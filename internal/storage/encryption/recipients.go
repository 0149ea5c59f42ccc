// Package encryption encrypts and decrypts snapshots in the age format, and reads the required keys.
// Its messages never contain any part of a key. See docs/design/backup.md for the format and its
// limits.
package encryption

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// Recipients are the public keys that a snapshot is encrypted for.
type Recipients []age.Recipient

// ReadRecipients parses the keys and those in a file, whose path may be "". It fails if there is none.
func ReadRecipients(ctx context.Context, keys []string, path string) (Recipients, error) {
	var all Recipients
	add := func(w word, where string) error {
		parsed, err := age.ParseRecipients(strings.NewReader(w.text))
		switch {
		case strings.HasPrefix(strings.ToUpper(w.text), privatePrefix):
			return badRecipient(where+" is a private key", "give its public key, which age-keygen -y prints")
		case err != nil:
			return badRecipient(where+" is not an age public key", "copy the whole key, which begins with age1", onlyNativeKeys)
		}
		all = append(all, parsed...)
		return nil
	}
	for i, w := range splitWords(strings.Join(keys, "\n")) {
		where := fmt.Sprintf("key %d of --age-recipient", i+1)
		if looksLikeFile(w.text) {
			return nil, badRecipient(where+" is the name of a file, and not a key",
				"for a file with public keys, use --age-recipients-file (ETCDINIT_AGE_RECIPIENTS_FILE)",
				"for a file with a private key, give the public key that age-keygen -y FILE prints")
		}
		if err := add(w, where); err != nil {
			return nil, err
		}
	}
	if path != "" {
		words, err := readWords(ctx, path)
		if err != nil {
			return nil, badRecipient("cannot read --age-recipients-file: " + err.Error())
		}
		if len(words) == 0 {
			return nil, badRecipient(path+" contains no public key", "write one key in each line, as age-keygen -y prints it")
		}
		for _, w := range words {
			if err := add(w, fmt.Sprintf("line %d of %s", w.line, path)); err != nil {
				return nil, err
			}
		}
	}
	if len(all) == 0 {
		return nil, badRecipient("encryption is requested, but the recipient is empty", "give a public key, or remove the setting")
	}
	if _, err := all.sample(); err != nil {
		return nil, badRecipient("age cannot use these recipients: " + err.Error())
	}
	return all, nil
}

// looksLikeFile reports whether text was meant as a path. No key contains a slash or a dot.
func looksLikeFile(text string) bool {
	if strings.ContainsAny(text, `/\.`) {
		return true
	}
	if strings.HasPrefix(text, "age1") {
		return false
	}
	_, err := os.Stat(text)
	return err == nil
}

const onlyNativeKeys = "SSH keys, passphrases and plugins of age are not supported"

func badRecipient(msg string, hints ...string) *exit.Error {
	return &exit.Error{Status: exit.Config, Reason: exit.ReasonBackupKey, Msg: msg, Hints: hints}
}

// Encrypt returns a writer whose Close writes the end of the data, and leaves w open.
func (r Recipients) Encrypt(w io.Writer) (io.WriteCloser, error) { return age.Encrypt(w, r...) }

// sample encrypts an empty file.
func (r Recipients) sample() (*bytes.Buffer, error) {
	var file bytes.Buffer
	w, err := r.Encrypt(&file)
	if err != nil {
		return nil, err
	}
	return &file, w.Close()
}

// CheckReadableBy fails unless the identity can decrypt what is encrypted for these recipients.
func (r Recipients) CheckReadableBy(ctx context.Context, id *Identity) error {
	keys, err := id.load(ctx)
	if err != nil {
		return &exit.Error{
			Status: exit.Config, Reason: exit.ReasonBackupKey, Msg: "cannot check the recipients against --age-identity-file",
			Details: []string{err.Error()}, Hints: []string{"fix that file, or remove the setting, because saving needs no private key"},
		}
	}
	file, err := r.sample()
	if err != nil {
		return err
	}
	if _, err = age.Decrypt(file, keys...); err != nil {
		return id.withSkipped(badRecipient("no recipient matches the key in "+id.path+", so a restore could not decrypt the snapshot",
			"add its public key to the recipients; age-keygen -y prints it"))
	}
	return nil
}

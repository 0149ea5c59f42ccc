package encryption

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

const (
	// HeadSize is how many bytes Recognizes needs.
	HeadSize = 64
	// header begins every age file that is not armored.
	header = "age-encryption.org/"
	// maxSkipped is how many unusable lines of a key file a message names.
	maxSkipped = 3
)

// Recognizes reports whether a file that begins with head is encrypted with age.
func Recognizes(head []byte) bool { return bytes.HasPrefix(head, []byte(header)) || isArmored(head) }

func isArmored(head []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(head), []byte(armor.Header)) }

// Identity is a file with private keys. It is read only when a key is needed, and then only once,
// because it may be a pipe. Lines that cannot be used, such as the keys of plugins, are skipped.
// A nil *Identity has no key.
type Identity struct {
	path string
	mu   sync.Mutex
	keys []age.Identity
	// skipped says why each of the file's other lines cannot be used.
	skipped []string
}

// IdentityIn returns nil if path is "". It does not touch the file.
func IdentityIn(path string) *Identity {
	if path == "" {
		return nil
	}
	return &Identity{path: path}
}

func (id *Identity) load(ctx context.Context) ([]age.Identity, error) {
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.keys != nil {
		return id.keys, nil
	}
	if strings.Contains(id.path, privatePrefix) {
		return nil, errors.New("--age-identity-file takes the path of a file, and not the key itself")
	}
	words, err := readWords(ctx, id.path)
	if err != nil {
		return nil, err
	}
	var keys []age.Identity
	var skipped []string
	for _, w := range words {
		parsed, err := age.ParseIdentities(strings.NewReader(w.text)) // Its error may quote a part of the key.
		if err != nil {
			skipped = append(skipped, id.unusableReason(w))
		}
		keys = append(keys, parsed...)
	}
	if len(keys) == 0 && len(skipped) > 0 {
		return nil, errors.New(skipped[0])
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s contains no private key", id.path)
	}
	skipped = slices.Compact(skipped)
	id.keys = keys
	id.skipped = skipped[:min(len(skipped), maxSkipped)]
	return keys, nil
}

// unusableReason explains why w is not a private key, without quoting it.
func (id *Identity) unusableReason(w word) string {
	switch {
	case strings.HasPrefix(w.text, "age1"):
		return fmt.Sprintf("line %d of %s is a public key, and not a private one", w.line, id.path)
	case strings.HasPrefix(w.text, privatePrefix):
		return fmt.Sprintf("the key in line %d of %s is incomplete or mistyped", w.line, id.path)
	}
	return fmt.Sprintf("line %d of %s does not begin with %s; %s", w.line, id.path, privatePrefix, onlyNativeKeys)
}

// withSkipped adds the skipped lines to a refusal, because the right key may be one of them. The keys
// must be loaded.
func (id *Identity) withSkipped(e *exit.Error) *exit.Error {
	for _, reason := range id.skipped {
		e.Details = append(e.Details, exit.Detail("skipped", reason))
	}
	return e
}

// Decrypt returns the content of an age file with the given name. IsKeyError is true for the error
// if the key is missing or wrong. Any other error is that of ctx, of the reader or of a damaged file.
func (id *Identity) Decrypt(ctx context.Context, name string, file *bufio.Reader) (io.Reader, error) {
	if id == nil {
		return nil, keyError(name+" is encrypted, but no key is set", "",
			"set --age-identity-file (ETCDINIT_AGE_IDENTITY_FILE) to the file with the private key")
	}
	keys, err := id.load(ctx)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, keyError(name+" is encrypted, but --age-identity-file cannot be used", err.Error(),
			"put the private key there as age-keygen wrote it, readable by this user")
	}
	var in io.Reader = file
	if head, _ := file.Peek(HeadSize); isArmored(head) { // the next read reports an error
		in = armor.NewReader(file)
	}
	content, err := age.Decrypt(in, keys...)
	if e, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		hint := "use the key that the snapshot was encrypted for; the file may contain several keys"
		if !slices.Contains(e.StanzaTypes, "X25519") && !slices.Contains(e.StanzaTypes, "mlkem768x25519") {
			hint = "decrypt it with the age program, because " + onlyNativeKeys
		}
		return nil, id.withSkipped(keyError(name+" is encrypted for another key", exit.Detail("key file", id.path), hint))
	}
	return content, err
}

func keyError(msg, detail, hint string) *exit.Error {
	e := &exit.Error{Status: exit.Unusable, Reason: exit.ReasonSnapshotKey, Msg: msg, Hints: []string{hint}}
	if detail != "" {
		e.Details = []string{detail}
	}
	return e
}

// IsKeyError reports whether a file could not be decrypted because the key is missing or wrong.
func IsKeyError(err error) bool { return exit.ReasonOf(err) == exit.ReasonSnapshotKey }

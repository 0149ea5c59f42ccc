package membersdb

import (
	"bytes"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"
)

// Auth is what a database has about authentication and one user.
type Auth struct {
	Enabled bool
	User    *authpb.User // nil if there is no such user, or if authentication is off
}

// ReadAuth reads the state of authentication and a user's record from the database at path. It waits at
// most wait for a lock.
func ReadAuth(path, user string, wait time.Duration) (Auth, error) {
	return view(path, wait, func(p *pageFile) (Auth, error) { return p.auth(user) })
}

func (p *pageFile) auth(user string) (Auth, error) {
	enabled, err := p.get("auth", "authEnabled")
	if err != nil || !bytes.Equal(enabled, []byte{1}) {
		return Auth{}, err
	}
	record, err := p.get(bucketUsers, user)
	if err != nil || record == nil {
		return Auth{Enabled: true}, err
	}
	auth := Auth{Enabled: true, User: &authpb.User{}}
	if err := proto.Unmarshal(record, auth.User); err != nil {
		return Auth{}, fmt.Errorf("bucket %q: %w", bucketUsers, err)
	}
	return auth, nil
}

// get returns the value of a key in a small bucket, or nil if either is missing.
func (p *pageFile) get(bucket, key string) (value []byte, _ error) {
	buckets, err := p.buckets()
	if err != nil || buckets[bucket] == nil {
		return nil, err
	}
	err = p.eachInBucket(buckets[bucket], func(el element) error {
		if string(el.key) == key {
			value = bytes.Clone(el.value)
		}
		return nil
	})
	return value, err
}

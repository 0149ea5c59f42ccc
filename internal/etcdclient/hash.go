package etcdclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

// Hash is the hash of one member's keys at a revision, without the keys that were compacted up
// to CompactRevision. Two hashes can be compared only if both numbers are equal.
type Hash struct {
	Hash            uint32 `json:"hash"`
	CompactRevision int64  `json:"compact_revision"`
}

// hashPath is where etcd 3.4 to 3.7 have the hash of their keys on the peer port, also on
// learners; on the client port, learners do not have it.
const hashPath = "/members/hashkv"

// Peers asks members on their peer ports.
type Peers struct{ http *http.Client }

// NewPeers makes a client for peer ports. An error is about the certificates.
func NewPeers(a Access) (*Peers, error) {
	tr, err := transport.NewTransport(a.info(), DialTime)
	if err != nil {
		return nil, err
	}
	return &Peers{&http.Client{Transport: tr, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}, nil
}

// Hash asks a member for the hash of its keys at a revision.
func (p *Peers) Hash(ctx context.Context, m Member, revision int64) (h Hash, err error) {
	err = errors.New("it has no peer URL")
	for i, url := range m.PeerURLs {
		h, uerr := p.hash(ctx, url, revision)
		if uerr == nil {
			return h, nil
		}
		if i == 0 { // the others may be URLs that its certificate does not cover
			err = uerr
		}
	}
	return h, passing("ask "+m.Name+" for the hash of its keys", err)
}

// passing marks a failure on a peer port as temporary, unless it is about certificates.
// That includes a revision that was compacted meanwhile.
func passing(what string, err error) *Error {
	reason := reasonFor(err)
	if reason != Denied {
		reason = Unreachable
	}
	return &Error{reason, what, err}
}

func (p *Peers) hash(ctx context.Context, url string, revision int64) (h Hash, err error) {
	body := fmt.Appendf(nil, `{"revision":%d}`, revision)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+hashPath, bytes.NewReader(body))
	if err != nil {
		return h, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := p.http.Do(req)
	if err != nil {
		return h, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		return h, err
	}
	if resp.StatusCode != http.StatusOK {
		return h, fmt.Errorf("%s%s: HTTP %d: %.200q", url, hashPath, resp.StatusCode, data)
	}
	err = json.Unmarshal(data, &h)
	return h, err
}

// Close drops the connections.
func (p *Peers) Close() { p.http.CloseIdleConnections() }

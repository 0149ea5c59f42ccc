package backup

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// Each member advertises both schemes. A request to a plain URL exposes the password.
func TestPlainURLsOfASurvey(t *testing.T) {
	closed := &etcdclient.Error{Reason: etcdclient.Unreachable, What: "ask", Err: errors.New("refused")}
	slow := &etcdclient.Error{Reason: etcdclient.NoQuorum, What: "ask", Err: errors.New("timed out")}
	require.True(t, etcdclient.Connected(slow))
	for name, tt := range map[string]struct {
		given   []string
		tlsErrs [3]error
		want    []string
	}{
		"TLS works":                              {[]string{"http://a:1"}, [3]error{}, nil},
		"one member is slow":                     {[]string{"http://a:1"}, [3]error{slow}, nil},
		"all are slow, and TLS is given":         {[]string{"http://a:1", "https://b:2"}, [3]error{slow, slow, slow}, nil},
		"all are slow, and only plain is given":  {[]string{"http://a:1"}, [3]error{slow, slow, slow}, []string{"http://a:1"}},
		"only one member has a working TLS port": {[]string{"http://a:1"}, [3]error{closed, closed}, []string{"http://a:1", "http://b:1"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			list := w.a.list
			for i, m := range list.Members {
				plainURL := "http://" + m.Name + ":1"
				tlsURL := "https://" + m.Name + ":2"
				list.Members[i].ClientURLs = []string{plainURL, tlsURL}
				w.members[plainURL] = w.members[m.Name]
				w.members[tlsURL] = w.members[m.Name]
				if err := tt.tlsErrs[i]; err != nil {
					w.members[tlsURL] = &member{err: err}
				}
			}
			cluster, err := w.Locate(t.Context())
			require.NoError(t, err)
			cluster.Endpoints = tt.given

			var asked []string
			for _, s := range survey(t.Context(), cluster, list) {
				if !etcdclient.OverTLS(s.endpoint) {
					asked = append(asked, s.endpoint)
				}
			}
			assert.Equal(t, tt.want, asked)
		})
	}
}

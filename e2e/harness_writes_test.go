//go:build e2e

package e2e

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// fill writes keys until a joining member gets the database from a follower: a leader with a
// few small entries sends those. It returns their number.
func (c *cluster) fill() (keys int) {
	c.t.Helper()
	const size = 100_000
	for ; keys*size <= 1<<20; keys++ {
		c.hosts[0].Put("key"+strconv.Itoa(keys), strings.Repeat("v", size))
	}
	return keys
}

// putKeys writes keys one by one, over one connection.
func (c *cluster) putKeys(h *lab.Host, keys int) {
	c.t.Helper()
	client := h.HTTP(nil)
	for i := range keys {
		body := fmt.Sprintf(`{"key": %q, "value": "dmFsdWU="}`, base64.StdEncoding.EncodeToString([]byte("key"+strconv.Itoa(i))))
		resp, err := client.Post("http://"+h.Addr4().String()+":2379/v3/kv/put", "application/json", strings.NewReader(body))
		require.NoError(c.t, err)
		if resp.StatusCode != http.StatusOK {
			c.t.Fatalf("put %d: %s", i, resp.Status)
		}
		require.NoError(c.t, resp.Body.Close())
	}
}

// writeSteadily writes up to 200 keys a second through the first three hosts. stop returns the
// acknowledged ones.
func (c *cluster) writeSteadily(round int) (stop func() []string) {
	ctx, cancel := context.WithCancel(c.t.Context())
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{DialContext: c.dns.Dial}}
	var acked []string
	var wg sync.WaitGroup
	wg.Go(func() {
		defer client.CloseIdleConnections()
		for n := 0; sleep.For(ctx, 5*time.Millisecond) == nil; n++ {
			key := fmt.Sprintf("w/%d/%d", round, n)
			resp, err := post(ctx, client, c.hosts[n%3].Endpoint()+"/v3/kv/put", `{"key":"`+base64.StdEncoding.EncodeToString([]byte(key))+`"}`)
			if err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK {
				acked = append(acked, key)
			}
		}
	})
	stop = func() []string { cancel(); wg.Wait(); return acked }
	c.t.Cleanup(func() { stop() })
	return stop
}

// startWriters writes keys through every host until all fail. Its result waits for that, and returns
// the acknowledged keys.
func (c *cluster) startWriters(round int) func() []string {
	var mu sync.Mutex
	var acked []string
	var wg sync.WaitGroup
	for i, h := range c.hosts {
		for w := range 4 {
			client := &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DialContext: h.Dial}}
			wg.Go(func() {
				for n := 0; ; n++ {
					key := fmt.Sprintf("w/%d/%d/%d/%d", round, i, w, n)
					body := `{"key":"` + base64.StdEncoding.EncodeToString([]byte(key)) + `","value":"eA=="}`
					resp, err := post(c.t.Context(), client, h.Endpoint()+"/v3/kv/put", body)
					if err != nil {
						return
					}
					_, err = io.Copy(io.Discard, resp.Body)
					_ = resp.Body.Close()
					if err != nil || resp.StatusCode != http.StatusOK {
						return
					}
					mu.Lock()
					acked = append(acked, key)
					mu.Unlock()
				}
			})
		}
	}
	return func() []string { wg.Wait(); return acked }
}

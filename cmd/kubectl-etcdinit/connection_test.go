package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/simulation"
)

// failOnce returns a connection that loses the first request whose method and path match.
func (w *world) failOnce(method, pathSuffix string) roundTripper {
	var hasFailed atomic.Bool
	return func(request *http.Request) (*http.Response, error) {
		if request.Method == method && strings.HasSuffix(request.URL.Path, pathSuffix) && !hasFailed.Swap(true) {
			return nil, errors.New("i/o timeout")
		}
		return w.RoundTrip(request)
	}
}

// failNth returns a connection that loses its nth request, apart from those that read the StatefulSet, pods or
// permissions, which are repeated many times. count returns the number of requests so far.
func (w *world) failNth(n int) (send roundTripper, count func() int) {
	var requests atomic.Int64
	isRoutine := regexp.MustCompile(`^GET .*/(statefulsets|pods|nodes)(/[^/]*)?$|accessreviews$`)
	return func(request *http.Request) (*http.Response, error) {
		if !isRoutine.MatchString(request.Method+" "+request.URL.Path) && int(requests.Add(1)) == n {
			return nil, errors.New("i/o timeout")
		}
		return w.RoundTrip(request)
	}, func() int { return int(requests.Load()) }
}

// withLatency returns a connection on which each request takes that long.
func (w *world) withLatency(latency time.Duration) roundTripper {
	return func(request *http.Request) (*http.Response, error) {
		time.Sleep(latency)
		return w.RoundTrip(request)
	}
}

// refusing returns a connection to an API server that refuses all requests whose URL contains part.
func (w *world) refusing(part string, code int, message string) roundTripper {
	return func(request *http.Request) (*http.Response, error) {
		if strings.Contains(request.URL.String(), part) {
			return refusal(request, code, message), nil
		}
		return w.RoundTrip(request)
	}
}

// withQuotaForOneJob returns a connection to a namespace with a ResourceQuota. As in Kubernetes, a deleted pod counts
// for a few more seconds.
func (w *world) withQuotaForOneJob() roundTripper {
	var freeAt time.Time
	return func(request *http.Request) (*http.Response, error) {
		if request.Method == http.MethodDelete && strings.Contains(request.URL.Path, "/pods/etcd-backup-") {
			freeAt = time.Now().Add(3 * time.Second)
		}
		if request.Method != http.MethodPost || !strings.HasSuffix(request.URL.Path, "/pods") || time.Now().After(freeAt) {
			return w.RoundTrip(request)
		}
		const message = `pods "etcd-backup-abcde" is forbidden: exceeded quota: q, requested: pods=1, used: pods=4, limited: pods=4`
		return refusal(request, http.StatusForbidden, message), nil
	}
}

func refusal(request *http.Request, code int, message string) *http.Response {
	status := simulation.Must(json.Marshal(object{
		"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "message": message,
		"reason": strings.ReplaceAll(http.StatusText(code), " ", ""),
	}))
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: code, Header: header, Body: io.NopCloser(bytes.NewReader(status)), Request: request}
}

// slowly gives the pods the time to start between two requests.
func slowly(send roundTripper) roundTripper {
	return func(request *http.Request) (*http.Response, error) {
		time.Sleep(2 * time.Second)
		return send(request)
	}
}

// before returns a connection that calls do just before the first request whose method and URL match the pattern.
func (w *world) before(pattern string, do func()) roundTripper {
	var hasCalled atomic.Bool
	return func(request *http.Request) (*http.Response, error) {
		if regexp.MustCompile(pattern).MatchString(request.Method+" "+request.URL.String()) && !hasCalled.Swap(true) {
			do()
		}
		return w.RoundTrip(request)
	}
}

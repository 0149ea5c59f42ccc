package plugintest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/etcdinit/etcdinit/internal/pluginexec"
	"github.com/etcdinit/etcdinit/plugins"
)

// defaultTimeout is the default time limit for each call to the plugin under test.
const defaultTimeout = 10 * time.Second

// Options specifies how to call the plugin.
type Options struct {
	// Parameters are passed to the plugin. They must describe a source that works on this machine.
	Parameters map[string]string
	// Size is the number of peers that the plugin is expected to find. Zero means unknown, in which
	// case the plugin may also respond to a discover request with an error.
	Size int
	// Env is the plugin's environment. Each entry has the form NAME=value.
	Env []string
	// Timeout is the time limit for each call. If it is zero, the limit is 10 seconds.
	Timeout time.Duration
}

// Status is the result of a check.
type Status string

// The possible results of a check.
const (
	Pass Status = "pass"
	Fail Status = "fail"
	Skip Status = "skip"
)

// Check is the result of checking one or more rules of the contract.
type Check struct {
	Name   string        `json:"name"`
	Rule   string        `json:"rule"` // rule number in plugins/README.md
	Status Status        `json:"status"`
	Reason string        `json:"reason,omitempty"` // why the check failed or was skipped; otherwise, what it observed
	Took   time.Duration `json:"took"`
}

// Report holds the results of all checks for one plugin.
type Report struct {
	Path   string        `json:"path"`
	Info   *plugins.Info `json:"info,omitempty"`
	Checks []Check       `json:"checks"`
}

// OK reports whether no check failed.
func (r Report) OK() bool {
	return !slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Status == Fail })
}

// TB is the part of *testing.T that Test needs.
type TB interface {
	Context() context.Context
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
}

// Test runs all checks on the plugin at path, and reports each failed check as a test error.
func Test(t TB, path string, opts Options) {
	for _, c := range Run(t.Context(), path, opts).Checks {
		if c.Status == Fail {
			t.Errorf("%s (rule %s): %s", c.Name, c.Rule, c.Reason)
			continue
		}
		t.Logf("%s (rule %s): %s %s", c.Name, c.Rule, c.Status, c.Reason)
	}
}

// skipped is the error of a check that could not run.
type skipped string

func (s skipped) Error() string { return string(s) }

// suite is one run with one plugin.
type suite struct {
	path string
	Options
	info  *plugins.Info
	peers []plugins.Peer // the first successful answer to discover

	mu        sync.Mutex
	leftFiles []string // files that the plugin left in its working directories
}

// action runs a check and returns what was seen.
type action func(context.Context) (seen string, err error)

type check struct {
	name, rule string
	do         action
}

// Run runs all checks on the plugin at path and returns the results. Each check calls the plugin
// separately. A check that depends on a failed check is skipped.
func Run(ctx context.Context, path string, opts Options) Report {
	if opts.Timeout <= 0 {
		opts.Timeout = defaultTimeout
	}
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	s := &suite{path: path, Options: opts}
	r := Report{Path: path}
	for _, c := range s.checks() {
		start := time.Now()
		seen, err := c.do(ctx)
		res := Check{Name: c.name, Rule: c.rule, Status: Pass, Reason: seen, Took: time.Since(start)}
		var skip skipped
		switch {
		case ctx.Err() != nil:
			res.Status = Fail
			res.Reason = "the tests were stopped: " + context.Cause(ctx).Error()
		case errors.As(err, &skip):
			res.Status = Skip
			res.Reason = skip.Error()
		case err != nil:
			res.Status = Fail
			res.Reason = plugins.OneLine(err.Error(), 2*plugins.MaxMessage)
		}
		r.Checks = append(r.Checks, res)
		if ctx.Err() != nil || (c.name == "file" && err != nil) { // No other check can run a bad file.
			break
		}
	}
	r.Info = s.info
	return r
}

// checks returns the checks in the order in which they run. "info" and "discover" store their answers
// for the checks behind them, and "working-directory" judges what all earlier calls have left.
func (s *suite) checks() []check {
	return []check{
		{"file", "1.3", s.file},
		{"info", "4", s.getInfo},
		{"info-contract-version", "6.2", s.afterInfo(s.contractVersion)},
		{"info-ignores-unknown-fields", "3.1", s.afterInfo(s.infoUnknownFields)},
		{"unknown-verb", "3.2", s.refusesChanged("with the verb frobnicate", func(r *plugins.Request) { r.Verb = "frobnicate" })},
		{"unknown-version", "6.3", s.refusesChanged("in version 99", func(r *plugins.Request) { r.Version = 99 })},
		{"unreadable-request", "3.4", s.refuses("with invalid JSON", []byte("GET / HTTP/1.1\n"))},
		{"empty-request", "3.4", s.refuses("with nothing on stdin", nil)},
		{"known-parameters", "3.3", s.afterInfo(s.parameters)},
		{"required-parameters", "5", s.afterInfo(s.required)},
		{"discover", "4.1", s.discover},
		{"discover-ignores-unknown-fields", "3.1", s.afterPeers(s.discoverUnknownFields)},
		{"discover-same-on-every-node", "3.5", s.afterPeers(s.sameEverywhere)},
		{"discover-in-parallel", "2.10", s.afterPeers(s.parallel)},
		{"discover-invents-nobody", "4.1", s.afterPeers(s.inventsNobody)},
		{"working-directory", "2.6", s.workDir},
	}
}

// callRaw calls the plugin once with raw on its stdin.
func (s *suite) callRaw(ctx context.Context, raw []byte) (pluginexec.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	res, err := pluginexec.Do(ctx, pluginexec.Call{Path: s.path, Env: s.Env, Request: raw})
	s.mu.Lock()
	s.leftFiles = append(s.leftFiles, res.LeftFiles...)
	s.mu.Unlock()
	if err != nil {
		return res, fmt.Errorf("the plugin %w%s", err, res.StderrSuffix())
	}
	return res, nil
}

// call sends req with extra fields in its JSON, or none for nil. An error that the plugin reports
// according to the contract is in the response, and is no error here.
func (s *suite) call(ctx context.Context, req plugins.Request, extra map[string]any) (plugins.Response, error) {
	raw, err := encode(req, extra)
	if err != nil {
		return plugins.Response{}, err
	}
	res, err := s.callRaw(ctx, raw)
	if err != nil {
		return plugins.Response{}, err
	}
	resp, err := plugins.ReadResponse(req, res.Stdout, res.Status)
	if err != nil {
		return resp, fmt.Errorf("the plugin %w%s", err, res.StderrSuffix())
	}
	return resp, nil
}

// callOK is call for a request that must succeed. what names the request in the error.
func (s *suite) callOK(ctx context.Context, what string, req plugins.Request, extra map[string]any) (plugins.Response, error) {
	resp, err := s.call(ctx, req, extra)
	if err == nil && resp.Error != nil {
		err = fmt.Errorf("%s was answered with an error (%s): %s", what, resp.Error.Code, resp.Error.Message)
	}
	return resp, err
}

// encode writes the request on one line (rule 2.2), with the extra fields after the known
// ones.
func encode(req plugins.Request, extra map[string]any) ([]byte, error) {
	line, err := pluginexec.Encode(req)
	if err != nil || len(extra) == 0 {
		return line, err
	}
	more, err := pluginexec.Encode(extra)
	unclosed := bytes.TrimSuffix(line, []byte("}\n"))
	return slices.Concat(unclosed, []byte(","), bytes.TrimPrefix(more, []byte("{"))), err
}

func infoRequest() plugins.Request {
	return plugins.Request{Version: plugins.Version, Verb: plugins.VerbInfo}
}

// request returns a valid discover request from a made-up node.
func (s *suite) request() plugins.Request {
	return plugins.Request{ //nolint:gosec // the token is the name of a cluster
		Version: plugins.Version, Verb: plugins.VerbDiscover, Timeout: s.Timeout.Seconds(),
		Parameters: s.Parameters, Size: s.Size, Token: "etcd-cluster-1",
		Node: plugins.Node{Hostname: "host-a.example.org", Addresses: []string{"192.0.2.10"}},
	}
}

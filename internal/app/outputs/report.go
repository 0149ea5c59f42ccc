// Package outputs writes the machine-readable results of a run: the JSON report for --report, and the
// Prometheus metrics for --metrics-file.
package outputs

import (
	"bytes"
	"encoding/json"

	"github.com/etcdinit/etcdinit/internal/base/atomicfile"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/redact"
	"github.com/etcdinit/etcdinit/internal/start/agent"
)

// terminationLog is where Kubernetes looks for the reason why a container ended.
// reportLimit is how many bytes of it are kept in a pod with four containers, which share 12 KiB.
const (
	terminationLog = "/dev/termination-log"
	reportLimit    = 3072
)

// Outcome is the content of the report: the agent's result and the exit status.
type Outcome struct {
	Message  string      `json:"message"`
	Status   exit.Status `json:"status"`
	Reason   exit.Reason `json:"reason,omitempty"`
	Details  []string    `json:"details,omitempty"`
	Hints    []string    `json:"hints,omitempty"`
	Commands []string    `json:"commands,omitempty"`
	Facts    *exit.Facts `json:"facts,omitempty"`
	*agent.Result
	secrets redact.Secrets // the texts to remove when the outcome is encoded
}

// Report is the file of --report. The zero value writes nothing.
type Report struct {
	Path    string
	Secrets redact.Secrets // the texts to remove from the file
}

// WriteResult reports a success. After an error, the report writes nothing more, because it cannot
// describe its own failure.
func (r *Report) WriteResult(result *agent.Result) error {
	err := r.Write(Outcome{Message: result.Message, Result: result})
	if err != nil {
		r.Path = ""
	}
	return err
}

// Write replaces the content of the file.
func (r *Report) Write(o Outcome) error {
	if r.Path == "" {
		return nil
	}
	o.secrets = r.Secrets
	if err := atomicfile.Overwrite(r.Path, encodeReport(o)); err != nil {
		return &exit.Error{Status: exit.Write, Reason: exit.ReasonReport, Msg: "cannot write the report (--report)", Err: err}
	}
	return nil
}

// LeaveTerminationLogToEtcd turns the report off if it is a container's termination log. A report
// there would hide the reason if etcd exits later, because Kubernetes would not read its last lines.
func (r *Report) LeaveTerminationLogToEtcd() {
	if r.Path == terminationLog {
		r.Path = ""
	}
}

// encodeReport fits the report into reportLimit bytes. It drops the timeline, the member list,
// the warnings, the forecast, the facts, the details, the commands and the hints, in this order and only
// if needed. It cuts the message last.
func encodeReport(o Outcome) []byte {
	var short agent.Result // A copy is shortened, so that the caller's result stays complete.
	if o.Result != nil {
		short = *o.Result
		o.Result = &short
	}
	// Secrets are removed first, because cutting the message could leave a part of one.
	o.Message = o.secrets.Text(o.Message)
	data := encode(o)
	for _, drop := range []func(){
		func() { short.Spans = nil },
		func() { short.Members = nil },
		func() { short.Warnings = nil },
		func() { short.Forecast = nil },
		func() { o.Facts = nil },
		func() {
			for len(o.Details) > 0 && len(encode(o)) > reportLimit {
				o.Details = o.Details[:len(o.Details)-1]
			}
		},
		func() { o.Commands = nil },
		func() { o.Hints = nil },
	} {
		if len(data) > reportLimit {
			drop()
			data = encode(o)
		}
	}
	for msg := []rune(o.Message); len(data) > reportLimit && len(msg) > 0; data = encode(o) {
		// A rune has at most 4 bytes unless it is escaped, so this step rarely cuts too much.
		excess := (len(data)-reportLimit)/4 + 1
		msg = msg[:max(len(msg)-excess, 0)]
		o.Message = string(msg) + "…"
	}
	return data
}

func encode(o Outcome) []byte {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(o); err != nil {
		return []byte(`{"message":"the report could not be encoded"}`)
	}
	return []byte(o.secrets.Text(buf.String()))
}

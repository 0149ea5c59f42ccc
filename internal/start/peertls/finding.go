package peertls

import (
	"fmt"
	"strings"
)

// Problem classifies a reason for which etcd would refuse a certificate.
type Problem int

// The problems that code needs to tell apart.
const (
	OtherProblem     Problem = iota // only the message describes the problem
	WrongName                       // the certificate does not cover the host that was dialed
	Expired                         // the certificate's validity has ended
	UnknownAuthority                // no trusted CA has signed the certificate
	WrongSource                     // the certificate does not cover the client's source address
)

// Finding is one reason for which etcd would refuse a certificate.
type Finding struct {
	Problem Problem
	Message string
}

func findingf(p Problem, format string, args ...any) Finding {
	return Finding{Problem: p, Message: fmt.Sprintf(format, args...)}
}

// Findings lists everything that is wrong with a certificate. It is empty if etcd would accept it.
type Findings []Finding

// Messages returns the message of each finding.
func (f Findings) Messages() []string {
	var messages []string
	for _, finding := range f {
		messages = append(messages, finding.Message)
	}
	return messages
}

// String joins the messages in one line.
func (f Findings) String() string { return strings.Join(f.Messages(), "; ") }

// CertError reports that etcd would refuse the certificate of a server. It has at least one finding.
type CertError struct{ Findings Findings }

func (e *CertError) Error() string { return e.Findings.String() }

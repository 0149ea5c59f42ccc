package progress

import (
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// grace is added to the time until the next try when a wait asks systemd for more time,
// because a try with servers that do not answer takes a while.
const grace = 2 * time.Minute

// notifyWait sets systemd's status line and extends the start timeout, if systemd listens. A lost
// message does not affect the wait. Only Show calls it, so a process that hangs still times out.
func notifyWait(w Wait) (sent bool) {
	return notify(
		"EXTEND_TIMEOUT_USEC="+strconv.FormatInt((w.Next+grace).Microseconds(), 10),
		"STATUS=etcdinit: waiting: "+w.For,
	)
}

// notifyEnd resets the status, so that the next program is not shown as waiting.
func notifyEnd() { notify("STATUS=") }

// NotifyFailure makes the cause of a failure the status line of the systemd unit, if there is one.
func NotifyFailure(cause string) { notify("STATUS=etcdinit: " + cause) }

func notify(states ...string) bool {
	sent, err := daemon.SdNotify(false, strings.Join(states, "\n"))
	return sent && err == nil
}

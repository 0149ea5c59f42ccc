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

// notifyWait tells systemd, if it started this process and listens, what the run waits for,
// and that the start takes longer. If the message gets lost, the wait still continues.
func notifyWait(w Wait) (told bool) {
	return notify(
		"EXTEND_TIMEOUT_USEC="+strconv.FormatInt((w.Next+grace).Microseconds(), 10),
		"STATUS=etcdinit: waiting: "+strings.ReplaceAll(w.For, "\n", "; "),
	)
}

// notifyEnd resets the status, so that the next program is not shown as waiting.
func notifyEnd() { notify("STATUS=") }

// NotifyFailure makes the cause of a failure the status line of the systemd unit, if there is one.
func NotifyFailure(cause string) { notify("STATUS=etcdinit: " + cause) }

func notify(states ...string) bool {
	told, err := daemon.SdNotify(false, strings.Join(states, "\n"))
	return told && err == nil
}

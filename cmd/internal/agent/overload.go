package agent

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/cmd/internal/rendezvous"
)

// maxRunnable is the number of threads for each processor above which a machine is overloaded.
const maxRunnable = 32

// overloaded reports whether so many threads want to run that answers would come too late. It
// reads the numbers of the whole machine, also in a container (see proc_loadavg(5)). On other
// systems than Linux, it is false.
func overloaded(root fs.FS) bool {
	load, _ := fs.ReadFile(root, "proc/loadavg") // "0.20 0.18 0.12 1/80 11206"
	var average string
	var runnable int
	if _, err := fmt.Sscanf(string(load), "%s %s %s %d/", &average, &average, &average, &runnable); err != nil || runnable <= maxRunnable {
		return false
	}
	online, _ := fs.ReadFile(root, "sys/devices/system/cpu/online") // "0-3,8-11"
	list := strings.TrimSpace(string(online))
	last, err := strconv.Atoi(list[strings.LastIndexAny(list, ",-")+1:])
	return err == nil && runnable > maxRunnable*(last+1)
}

// putOff is how much longer a question waits that has waited since the given time; 0: ask now. Where
// hundreds of agents share a machine, their repeated questions alone can use it up: then every call
// ends by its timeout, is made again, and no cluster ever starts.
func (c *Config) putOff(ctx context.Context, since time.Time) time.Duration {
	limit := maxPutOff
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, end.Sub(since)/4)
	}
	left := limit - time.Since(since)
	if left <= 0 || !overloaded(c.root) {
		return 0
	}
	return min(left, putOffPause+rand.N(putOffPause))
}

// mayPutOff reports whether this disk only waits for a birth. A bound disk and a running cluster
// may need this member for their quorum.
func (a *agent) mayPutOff() bool {
	return a.barrier != nil && !a.dry && isEmpty(a.disk) && !slices.ContainsFunc(a.view.Peers, func(p rendezvous.PeerView) bool { return p.Now.Etcd() })
}

// waitForRoom puts off the next round while the machine is overloaded, and reports w meanwhile. Peers
// still get answers, and news end the wait: so the members of one cluster go on together.
func (a *agent) waitForRoom(ctx context.Context, w Wait) {
	since := time.Now()
	for d := a.putOff(ctx, since); d > 0; d = a.putOff(ctx, since) {
		a.warn("this machine is overloaded (see uptime): the other members are asked later and less often")
		a.tellWait(ctx, d, w)
		if !a.noNews(ctx, d) {
			return
		}
	}
}

package console

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestShowWaitOmitsInterruptedCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		c := New(strings.NewReader(""), &out, false /* isTerminal */)
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		wait := func(cause func() string) {
			for range ProgressInterval/time.Second + 1 {
				c.ShowWait(ctx, "etcd-1", cause)
				time.Sleep(time.Second)
			}
		}

		wait(func() string { return "the disk does not exist" })
		wait(func() string {
			interrupt()
			return "the cause is unknown"
		})

		assert.Equal(t, "  waiting for etcd-1: the disk does not exist\n", out.String())
	})
}

// Package poll waits for a condition in tests. Unlike testify's Eventually, it checks the condition in
// the caller's goroutine, so the check may end the test.
package poll

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// Retry calls try, with pauses, until it returns nil. Once the limit has passed or ctx has ended, Retry
// returns the last error.
func Retry(ctx context.Context, limit, pause time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not within %v", limit))
	defer cancel()
	for {
		err := try()
		if err == nil {
			return nil
		}
		if ended := sleep.For(ctx, pause); ended != nil {
			return fmt.Errorf("%w: %w", ended, err)
		}
	}
}

// Until waits for a cheap condition that another goroutine makes true. After two minutes, it ends the
// test with the message failure.
func Until(tb testing.TB, failure string, condition func() bool) {
	tb.Helper()
	err := Retry(tb.Context(), 2*time.Minute, time.Millisecond, func() error {
		if !condition() {
			return errors.New(failure)
		}
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
}

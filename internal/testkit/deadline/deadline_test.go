package deadline

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDerivedContextsEndAsAfterATimeout(t *testing.T) {
	parent := New()
	earlier, cancel := context.WithTimeout(parent, time.Hour)
	defer cancel()
	require.NoError(t, earlier.Err())

	parent.Expire(io.EOF)

	later, cancel := context.WithCancel(parent)
	defer cancel()
	for _, ctx := range []context.Context{parent, earlier, later} {
		assert.Equal(t, context.DeadlineExceeded, ctx.Err())
		assert.Equal(t, io.EOF, context.Cause(ctx))
	}
}

func TestOnlyOneRequestTimesOut(t *testing.T) {
	parent := NewRequests()
	for range 2 {
		request, cancel := context.WithTimeout(parent, time.Hour)
		require.NoError(t, request.Err())

		parent.TimeOut()

		assert.Equal(t, context.DeadlineExceeded, request.Err())
		assert.NoError(t, parent.Err())
		cancel()
	}
}

package plugins

import (
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestMessagesKeepAWrappedError(t *testing.T) {
	assert.Equal(t, "ask: EOF", Retryf(0, "ask: %w", io.EOF).Error())
	assert.Equal(t, "read: EOF", Configf("read: %w", io.EOF).Error())
}

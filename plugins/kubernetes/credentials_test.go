package main

import (
	"strings"
	"testing"
)

func TestEndlessCredential(t *testing.T) {
	if data, err := readCredential("/dev", "zero"); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("got %d bytes, %v", len(data), err)
	}
}

//go:build e2e

package lab

import (
	"slices"
	"testing"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
)

func TestVersionsAreTheTestedMinors(t *testing.T) {
	var want []string
	for minor := etcdversion.OldestMinor; minor <= etcdversion.NewestTestedMinor; minor++ {
		want = append(want, etcdversion.OfMinor(minor).String())
	}
	if got := Versions(); !slices.Equal(got, want) {
		t.Errorf("Versions = %q, want %q", got, want)
	}
}

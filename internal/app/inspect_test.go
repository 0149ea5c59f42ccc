package app

import (
	"testing"

	"github.com/etcdinit/etcdinit/seed"
)

func TestInspectDescribesARescuedMember(t *testing.T) {
	got := recordWords(&seed.Record{Kind: seed.RecordRescue, Name: "m2", Members: make([]seed.Member, 2)})
	if want := "m2, by rescue --as-member in a cluster of 2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

package main

import (
	"flag"
	"hash/crc32"
	"os"
	"runtime/debug"
	"testing"
)

// Each simulated second costs several requests, so the whole suite computes for a minute. A plain go test runs a sample of
// the exhaustive searches, and skips the longest waits. The main module's package lengthy has the same rule.

// sampleStride is how many cases of a search there are for each one in the sample.
const sampleStride = 7

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // The heap is small and short-lived, so the default would spend a third of the time collecting.
	m.Run()
}

// runsAllCases reports whether a stage of .ci/run is running, or -run selects tests.
func runsAllCases() bool {
	return os.Getenv("ETCDINIT_TEST_STAGE") != "" || flag.Lookup("test.run").Value.String() != ""
}

// stride returns the step from one numbered case of a search to the next.
func stride() int {
	if runsAllCases() {
		return 1
	}
	return sampleStride
}

// leaveToCI skips a test that simulates many minutes, unless all cases run.
func leaveToCI(t *testing.T) {
	t.Helper()
	if !runsAllCases() {
		t.Skip("it is left to .ci/run; select it with -run to run it here")
	}
}

// sampleByName is leaveToCI for all but a fixed sample of a table's rows.
func sampleByName(t *testing.T) {
	t.Helper()
	if crc32.ChecksumIEEE([]byte(t.Name()))%sampleStride != 0 {
		leaveToCI(t)
	}
}

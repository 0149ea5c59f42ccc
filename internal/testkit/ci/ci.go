// Package ci lets a test declare in which stages of .ci/run it runs. A test without a declaration runs
// wherever its whole package is tested. e2e/README.md has the table.
//
// tools/stagetests finds the calls of OnlyIn and AlsoIn in the source. They must be in the test or in
// a helper in the same package's test files, and must name the stage by its constant.
package ci

import (
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

// Variable is the environment variable that contains the name of the current stage.
const Variable = "ETCDINIT_TEST_STAGE"

// Stage is the name of a stage in .ci/stages.
type Stage string

// The stages to which tests refer. Each constant is its stage's name, except for the case.
const (
	Test       Stage = "test"
	E2E        Stage = "e2e"
	Scenarios  Stage = "scenarios"
	Slow       Stage = "slow"
	Crash      Stage = "crash"
	Simulation Stage = "simulation"
	Matrix     Stage = "matrix"
	Backup     Stage = "backup"
	Consul     Stage = "consul"
	Torture    Stage = "torture"
	Kubernetes Stage = "kubernetes"
	Clients    Stage = "clients"
)

// In reports whether the stage is running. It does not add a test to the stage.
func In(stage Stage) bool { return os.Getenv(Variable) == string(stage) }

// InAnyStage reports whether a stage is running, as opposed to a plain go test.
func InAnyStage() bool { return os.Getenv(Variable) != "" }

// AlsoIn adds the calling test to a stage. It does nothing at run time.
func AlsoIn(Stage) {}

// OnlyIn adds a test to a stage, and skips it everywhere else.
func OnlyIn(tb testing.TB, stage Stage) {
	tb.Helper()
	if !In(stage) {
		tb.Skipf("%s is left to another stage: %s=%s runs it", tb.Name(), Variable, stage)
	}
}

// NotIn skips a test in one stage, because another stage runs it.
func NotIn(tb testing.TB, stage Stage) {
	tb.Helper()
	if In(stage) {
		tb.Skipf("%s is left to another stage", tb.Name())
	}
}

// NotWithRaceDetector skips a test if a stage runs it with -race. It is for a test that only computes,
// compiles or runs many commands.
func NotWithRaceDetector(tb testing.TB) {
	tb.Helper()
	if InAnyStage() && hasRaceDetector() {
		tb.Skip("the stages run it only without -race")
	}
}

func hasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

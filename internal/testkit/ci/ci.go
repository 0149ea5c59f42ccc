// Package ci lets a test declare in which stages of .ci/run it runs. A test without a declaration runs
// wherever its whole package is tested.
//
// tools/stagetests finds the calls of OnlyIn and AlsoIn in the source. They must be in the test or in
// a helper in the same package's test files, and must name the stage by its constant.
//
// # Unit tests
//
// A test that declares nothing runs in go test ./... and in the stage test. For some packages it also runs in race, and
// for most packages in the full stage slow, with -race. These calls change that:
//
//   - lengthy.Skip, for a test that starts etcd, compiles or waits for seconds: go test -short skips the test.
//   - lengthy.LeaveToCI: outside the stages, the test runs only if -run selects it.
//   - lengthy.Cases: the test tries a few cases, and all cases in slow.
//   - [NotWithRaceDetector]: of the stages, only test runs it.
//   - [AlsoIn]: the test also runs in that stage.
//   - [OnlyIn]: the test runs only in that stage, and not in a plain go test.
//
// Some directories have their own stages:
//
//   - A test in deploy that runs Helm or kustomize runs in chart, and in a plain go test if the tool is built or
//     installed. The full stage kubernetes runs TestChart… with Helm 4.
//   - The kubectl plugin's tests run in test. go test -C cmd/kubectl-etcdinit runs a sample of the simulations, or all
//     cases of the tests that -run selects.
//   - The tests of a discovery plugin's separate module run only in the full stage sdk.
//
// # End-to-end tests
//
// A test with the build tag e2e that declares nothing runs in the full stage scenarios, if it is under e2e or in
// etcdconf. Only e2e/flags runs in the default stage e2e, and in the full stage matrix. In package e2e, these calls
// change that:
//
//   - forEveryChange: the test runs in the stage e2e instead of scenarios.
//   - forEveryChangeIf: the test runs in e2e if the condition is true, and otherwise in scenarios.
//   - minors or someMinors: the test also runs in matrix, with every etcd minor version.
//
// A test with the build tag kubernetes, or a shell script in e2e, runs only in the full stage for its platform.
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

package deploy

import (
	"flag"
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/ci"
	"github.com/etcdinit/etcdinit/internal/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	if ci.In(ci.Kubernetes) { // That stage repeats the chart's tests with Helm 4.
		if err := flag.Set("test.run", "^TestChart"); err != nil {
			panic(err)
		}
	}
	m.Run()
}

//go:build e2e

// Package e2e tests the released etcdinit with real etcd of every supported minor, real DNS
// servers, and hosts that have only one configuration file in common. See e2e/internal/lab for
// the hosts.
//
// ETCDINIT_E2E=required makes a test fail that would be skipped.
package e2e

import (
	"os"
	"testing"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// etcdinit is the command under test. It is built once, unless ETCDINIT_E2E_BINARY names another one.
var etcdinit = os.Getenv("ETCDINIT_E2E_BINARY")

func TestMain(m *testing.M) { os.Exit(lab.Main(m, &etcdinit)) }

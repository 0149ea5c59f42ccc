package plugins_test

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/etcdinit/etcdinit/plugins"
	"github.com/etcdinit/etcdinit/plugins/plugintest"
)

// peers is the only function that a plugin author needs to write.
func peers(_ context.Context, req plugins.Request) ([]plugins.Peer, error) {
	domain := req.Parameters["domain"]
	if domain == "" {
		return nil, plugins.Configf("the parameter domain is missing")
	}
	return []plugins.Peer{{Host: "etcd-a." + domain}, {Host: "etcd-b." + domain}}, nil
}

// TestMain makes this test binary act as a plugin when the example runs it as one.
func TestMain(m *testing.M) {
	if os.Getenv("EXAMPLE") == "plugin" {
		plugins.Main(peers)
	}
	os.Exit(m.Run())
}

// A plugin's main function consists of a single call, plugins.Main(peers). This example checks the
// resulting plugin against the contract.
func ExampleMain() {
	program, err := os.Executable()
	if err != nil {
		fmt.Println(err)
		return
	}
	report := plugintest.Run(context.Background(), program, plugintest.Options{
		Parameters: map[string]string{"domain": "example.org"}, Size: 2, Env: []string{"EXAMPLE=plugin"},
	})
	for _, c := range report.Checks {
		if c.Status == plugintest.Fail {
			fmt.Println(c.Name, c.Reason)
		}
	}
	fmt.Println("keeps the contract:", report.OK())
	// Output:
	// keeps the contract: true
}

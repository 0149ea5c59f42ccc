//go:build unix

package plugintest_test

import (
	"context"
	"fmt"
	"os"

	"github.com/etcdinit/etcdinit/plugins/plugintest"
)

// This example is compiled but not run, because Run rejects the plugin if another user owns the checkout.
func ExampleRun() {
	f, err := os.CreateTemp("", "members")
	if err == nil {
		defer func() { _ = os.Remove(f.Name()) }()
		_, err = f.WriteString("etcd-a 192.0.2.10\netcd-b 192.0.2.11\n")
	}
	if err != nil {
		fmt.Println(err)
		return
	}
	report := plugintest.Run(context.Background(), "../shell/members", plugintest.Options{
		Parameters: map[string]string{"file": f.Name()}, Size: 2,
	})
	fmt.Println(report.Info.Name, report.Info.Version, report.OK())
}

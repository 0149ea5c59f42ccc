package app

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
)

// TestAccess: etcdctl's flags and variables mean the same here; a flag comes first, then
// ETCDINIT_*, then ETCDCTL_*.
func TestAccess(t *testing.T) {
	type login struct {
		user, password string
		unchecked      bool
	}
	for _, tt := range []struct {
		name, args, environ string
		want                login
		err                 string
	}{
		{name: "nothing"},
		{name: "user and password in one", args: "--user root:a:b", want: login{user: "root", password: "a:b"}},
		{name: "password alone", args: "--user a:b --password c", want: login{user: "a:b", password: "c"}},
		{name: "an empty password", args: "--user root:", want: login{user: "root"}},
		{name: "no password", args: "--user root", err: `user "root" has no password`},
		{
			name: "etcdctl's variables", environ: "ETCDCTL_USER=root ETCDCTL_PASSWORD=c ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true",
			want: login{"root", "c", true},
		},
		{name: "our variables first", environ: "ETCDCTL_USER=root:a ETCDINIT_USER=own:b", want: login{user: "own", password: "b"}},
		{
			name: "flags first", args: "--user root --insecure-skip-tls-verify=false",
			environ: "ETCDINIT_USER=own ETCDINIT_PASSWORD=b ETCDINIT_INSECURE_SKIP_TLS_VERIFY=1", want: login{user: "root", password: "b"},
		},
		{name: "any certificate", args: "--insecure-skip-tls-verify", want: login{unchecked: true}},
	} {
		for _, command := range []string{"promote", "init"} {
			if command == "init" && tt.args != "" {
				continue // it has only the variables
			}
			t.Run(command+" "+tt.name, func(t *testing.T) {
				a := &app{IO: IO{Environ: strings.Fields(tt.environ)}}
				for _, kv := range a.Environ {
					name, value, _ := strings.Cut(kv, "=")
					t.Setenv(name, value)
				}
				var got etcdclient.Access
				var err error
				flags := accessFlags("")
				if command == "init" {
					flags = nil
				}
				program := &cli.App{Flags: flags, Action: func(c *cli.Context) error {
					got, err = a.access(c, &etcdconf.Config{})
					return nil
				}}
				if parsed := program.Run(append([]string{"x"}, strings.Fields(tt.args)...)); parsed != nil {
					t.Fatal(parsed)
				}
				if tt.err != "" {
					if err == nil || !strings.Contains(err.Error(), tt.err) {
						t.Errorf("got %v, want %s", err, tt.err)
					}
					return
				}
				if (login{got.User, got.Password, got.Insecure}) != tt.want || err != nil {
					t.Errorf("got %+v, %v, want %+v", got, err, tt.want)
				}
			})
		}
	}
}

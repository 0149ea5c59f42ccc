package redact_test

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/redact"
)

func TestText(t *testing.T) {
	const same = ""
	tests := []struct{ name, args, env, text, want string }{
		{"distinctive password", "", "ETCD_ROOT_PASSWORD=hunter2hunter2", "got hunter2hunter2.", "got xxxxx."},
		{"quoted user", "", `ETCDINIT_USER="root:hunter22"`, `is "root:hunter22"`, `is "root:xxxxx"`},
		{"escaped in JSON", "", `ETCDCTL_PASSWORD=a"b\c<d12`, `{"a":"a\"b\\c<d12","b":"a\"b\\c\u003cd12"}`, `{"a":"xxxxx","b":"xxxxx"}`},
		{"common word", "--password etcd", "ETCDINIT_USER=root:root", `{"msg":"etcd runs as root:root in /var/lib/etcd"}`, same},
		{"long common word", "--password=password", "", "the password is wrong", same},
		{"number", "--password=12345678", "", `{"revision":12345678}`, same},
		{"password that is also a name", "--password=etcd-prod1 --data-dir=/etcd-prod1", "", "/etcd-prod1", same},
		{"word beside its flag", "--password etcd", "", `["--password","etcd"] --password=etcd`, `["--password","xxxxx"] --password=xxxxx`},
		{"user beside its flag", "--user=root:pw", "", "-user=root:pw", "-user=root:xxxxx"},
		{"password with a dash", "--password -pw", "", "--password -pw", "--password xxxxx"},
		{"URL from elsewhere", "", "", `Get "https://u:pw@h/p?sig=1&b=2": EOF`, `Get "https://u:xxxxx@h/p?xxxxx": EOF`},
		{"URL before a colon", "", "", `https://h/p?sig=1: EOF`, `https://h/p?xxxxx: EOF`},
		{"token as the user", "--x=https://tok@h/p?t", "", "https://tok@h/p?t", "https://xxxxx@h/p?xxxxx"},
		{"invalid URL", "", "X=http://u:p/w@h", `"http://u:p/w@h": invalid port ":p"`, `"http://u:xxxxx@h": invalid port ":xxxxx"`},
		{"URL in a list", "--peers=a=http://a:1,b=http://t@b:1", "", "http://a:1,http://t@b:1", "http://a:1,http://xxxxx@b:1"},
		{"@ in a path", "--x=https://h/snap@1.db", "", "https://h/snap@1.db", same},
		{"our own options", "--discovery=srv://d?service=x", "", "srv://d?service=x static:?peer=a=http://a:1&peer=b=http://b:1", same},
		{"question", "", "", "did you mean http://a:2380?", same},
		{"public parameter", "--discovery=https://h/?cluster=etcd-prod-1", "", "etcd-prod-1-0", same},
		{"plugin source", "--discovery=exec:a?key=/k&api-key=a%21bcdefg1", "", "key=/k a!bcdefg1", "key=/k xxxxx"},
		{"plugin argument", "plugins call a token=t token-file=/f", "", "token=t token-file=/f", "token=xxxxx token-file=/f"},
		{"env with a value", "--discovery=exec:a?env=KEY=v&env=PATH", "", "exec:a?env=KEY=v&env=PATH", "exec:a?env=xxxxx&env=PATH"},
		{"env argument with a value", "plugins call a env=KEY=v", "", "a env=KEY=v", "a env=xxxxx"},
		{"env of a web server", "--discovery=https://h/?env=prod-eu-1", "", "prod-eu-1", same},
		{"upper-case scheme", "--discovery=EXEC:a?token=t", "", "EXEC:a?token=t", "EXEC:a?token=xxxxx"},
		{"mistyped scheme", "--discovery=exce:a?token=t", "", "exce:a?token=t", "exce:a?token=xxxxx"},
		{"mistyped separator", "--discovery=https://h/p&token=t", "", "https://h/p&token=t", "https://h/p&token=xxxxx"},
		{"spaces as separators", "", "ETCDINIT_DISCOVERY=exec:a?b=c token=t", "b=c token=t", "b=c token=xxxxx"},
		{"cluster token", "--initial-cluster-token=cluster-1234", "ETCD_AUTH_TOKEN=jwt,ttl=10m", "cluster-1234 jwt,ttl=10m", same},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			want := tt.want
			if want == same {
				want = tt.text
			}
			var got strings.Builder
			n, err := redact.Writer{W: &got, Secrets: redact.Find(strings.Fields(tt.args), []string{tt.env})}.Write([]byte(tt.text))
			if got.String() != want || n != len(tt.text) || err != nil {
				t.Errorf("got %s (%d, %v), want %s", &got, n, err, want)
			}
		})
	}
}

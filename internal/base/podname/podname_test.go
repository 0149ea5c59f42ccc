package podname

import (
	"fmt"
	"testing"
)

const (
	fullName = "etcd-0.etcd.prod.svc.cluster.local"
	ownLine  = "192.0.2.1\t" + fullName + "\tetcd-0\n"
)

func TestParse(t *testing.T) {
	const found, none = fullName + " [192.0.2.1]", " []"
	for _, tt := range []struct{ name, file, hostname, want string }{
		{"a kubelet's file", "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n" + ownLine, "etcd-0", found},
		{"spaces and no header", "192.0.2.1  " + fullName + " etcd-0", "etcd-0", found},
		{"a comment, a final dot and CRLF", "\r\n192.0.2.1 " + fullName + ". ETCD-0 # own\r\n", "etcd-0", found},
		{"setHostnameAsFQDN", ownLine, fullName, found},
		{"two address families", ownLine + "2001:db8::1 " + fullName + " etcd-0", "etcd-0", fullName + " [192.0.2.1 2001:db8::1]"},
		{"an alias of the same form", ownLine + "192.0.2.9 etcd-0.etcd.old.svc.cluster.local etcd-0", "etcd-0", found},
		{"a pod without a subdomain", "192.0.2.1 etcd-0", "etcd-0", none},
		{"the host's network", "127.0.1.1 node1.example.org node1\n" + ownLine, "node1", none},
		{"another pod's name", "192.0.2.1 " + fullName + " etcd-1", "etcd-1", none},
		{"a line that is commented out", "#" + ownLine, "etcd-0", none},
		{"no address", "x" + ownLine, "etcd-0", none},
		{"no host name", ownLine, "", none},
	} {
		p := Parse(tt.file, tt.hostname)
		if got := fmt.Sprintf("%s %v", p.Host, p.Addrs); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestComparisons(t *testing.T) {
	type result struct{ own, otherPod, nameAndNamespace, otherNamespace bool }
	compare := func(p Pod, host string) result {
		return result{p.IsOwn(host), p.IsOtherPod(host), p.HasNameAndNamespace(host), p.InOtherNamespace(host)}
	}
	pod := Parse(ownLine+"192.0.2.9 some.alias etcd-0.etcd.old.svc\n", "etcd-0")
	for host, want := range map[string]result{
		fullName:                            {own: true, nameAndNamespace: true},
		fullName + ".":                      {own: true, nameAndNamespace: true},
		"ETCD-0.etcd.prod.svc":              {own: true, nameAndNamespace: true},
		"etcd-0.etcd.prod":                  {own: true, nameAndNamespace: true},
		"etcd-0.etcd":                       {own: true},
		"etcd-0":                            {own: true},
		"etcd-0.et":                         {},
		"etcd-0.peers.prod.svc":             {nameAndNamespace: true},
		"etcd-1.etcd.prod.svc":              {otherPod: true},
		"etcd-1.etcd.prod":                  {},
		"etcd-0.etcd.dev.svc":               {otherPod: true, otherNamespace: true},
		"etcd-0.etcd.dev.svc.cluster.local": {otherPod: true, otherNamespace: true},
		"etcd-0.etcd.dev.svc.example.org":   {otherNamespace: true},
		"etcd-0.etcd.dev":                   {otherNamespace: true},
		"etcd-0.etcd.old.svc":               {otherNamespace: true},
		"etcd-0.prod.svc.cluster.local":     {},
		"etcd-0.dev.svc.cluster.local":      {otherNamespace: true},
		"etcd-0.etcd.prod.example.org":      {},
		"etcd-0.example.org":                {},
		"192.0.2.1":                         {},
		"":                                  {},
	} {
		if got := compare(pod, host); got != want {
			t.Errorf("%q: %+v, want %+v", host, got, want)
		}
		if got := compare(Pod{}, host); got != (result{}) {
			t.Errorf("%q outside a pod: %+v", host, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(ownLine, "etcd-0")
	f.Fuzz(func(t *testing.T, file, hostname string) {
		p := Parse(file, hostname)
		if p.Host != "" && (!p.IsOwn(p.Host) || p.IsOtherPod(p.Host) || p.InOtherNamespace(p.Host) || len(p.Addrs) == 0) {
			t.Errorf("the pod does not recognise itself: %+v", p)
		}
	})
}

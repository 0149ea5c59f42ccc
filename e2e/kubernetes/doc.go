// Package kubernetes runs deploy/kubernetes and deploy/helm on a real
// Kubernetes: API server, controllers, scheduler, kubelet, containerd and
// CoreDNS on this machine, in a network namespace. run.sh starts it; the tests
// have the build tag kubernetes.
//
// A test may run in parallel if it has a namespace of its own, and changes neither the first node nor
// the DNS cache. It then begins with a function of parallel_test.go. A test that needs the cache goes
// into TestUnderDNSCache.
package kubernetes

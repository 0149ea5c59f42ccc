#!/usr/bin/env bash
# kind.sh: the manifests on a kind cluster: three members, a key written and read, a lost volume refused
# with 42. run.sh tests all variants, and needs no kind.
#
# Needs docker, make, kind and kubectl.
set -euo pipefail
cd "$(dirname "$0")/../.."
name=etcdinit-$$
page=$PWD/docs/install-kubernetes.md
work=$(mktemp -d)
export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache KUBERC=off
trap 'kind delete cluster --name "$name" >/dev/null 2>&1 || true; rm -rf "$work"' EXIT
fail() { echo "kind: $*" >&2; kubectl -n etcd get pods -o wide >&2 || true; kubectl -n etcd logs -l app.kubernetes.io/name=etcd --all-containers --prefix --tail=20 >&2 || true; exit 1; }

# shellcheck source=e2e/readme.sh
. e2e/readme.sh
# run NAME: the first block with that name on the installation page, word for word.
run() {
	local commands
	commands=$(block "$page" "$1")
	KIND_CLUSTER_NAME=$name bash -euc "$commands"
}

run image
kind create cluster --name "$name" --wait 2m
run load
# The certificates must not replace any that the developer keeps in the clone.
(cd "$work" && run certificates && run secret)
run kustomize
kubectl -n etcd rollout status statefulset/etcd --timeout=5m || fail "the members do not become ready"
kubectl -n etcd exec etcd-0 -c etcd -- etcdctl put greeting hello
[ "$(kubectl -n etcd exec etcd-2 -c etcd -- etcdctl get --print-value-only greeting)" = hello ] || fail "the key is not there"
kubectl -n etcd delete pvc data-etcd-1 --wait=false
kubectl -n etcd delete pod etcd-1
status() { kubectl -n etcd get pod etcd-1 -o jsonpath='{.status.initContainerStatuses[?(@.name=="etcdinit")].state.terminated.exitCode}{.status.initContainerStatuses[?(@.name=="etcdinit")].lastState.terminated.exitCode}'; }
for _ in $(seq 60); do [[ "$(status)" != *42* ]] || break; sleep 2; done
[[ "$(status)" = *42* ]] || fail "a lost volume is not refused with 42"
echo "ci: kind: three members from the manifests; a lost volume is refused with 42"

#!/usr/bin/env bash
# run.sh [up | GO-TEST-FLAG...]: bring up a real Kubernetes and test the manifests and the chart on it.
#
# Without arguments every test runs; flags such as -test.run Base go to the test program. "up"
# stops before the tests and prints how to use the cluster and how to take it down. Our images are
# built from the Dockerfile by a real Docker engine (e2e/docker/images.sh).
#
# Needs root, containerd, runc, the CNI plugins, openssl, jq, age, zsh, iproute2, for the image dockerd and busybox,
# the Git history, and the tools kubernetes, helm, helm-4, etcd-3.5, etcd-3.6 and seaweedfs (tools/build).
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD
export ETCDINIT_TOOLS_DIR=${ETCDINIT_TOOLS_DIR:-$root/.cache/tools}
[ "$(id -u)" = 0 ] || { echo "e2e/kubernetes: needs root" >&2; exit 20; }
# A restore waits for five minutes after the boot. A time namespace makes a fresh host look older.
[ "$(cut -d. -f1 /proc/uptime)" -ge 300 ] || exec unshare --time --boottime 300 bash e2e/kubernetes/run.sh "$@"
dir=$(mktemp -d "${TMPDIR:-/var/tmp}/etcdinit-k8s-XXXXXX")
cluster=$root/e2e/kubernetes/cluster
tests=
finish() {
	trap - EXIT INT TERM
	local status=$1
	[ -z "$tests" ] || kill "$tests" 2>/dev/null || true
	"$cluster" down "$dir" || status=1
	if [ "$status" = 0 ]; then rm -rf "$dir"; else rm -rf "${dir:?}"/{ctrd*,kubelet*,pv,etcd,source,images}; echo "e2e/kubernetes: the logs are in $dir/log" >&2; fi
	exit "$status"
}
trap 'finish $?' EXIT
trap 'finish 130' INT
trap 'finish 143' TERM

mkdir -p "$dir/images" "$dir/bin" "$dir/source"
CGO_ENABLED=0 go build -trimpath -o "$dir/images/" ./e2e/kubernetes/archive ./e2e/kubernetes/pause
"$dir/images/archive" localhost/pause:1 "$dir/images/pause.tar" /pause "$dir/images/pause=/pause"
bash e2e/docker/images.sh | tee "$dir/images/log"
cp "$(tail -n 1 "$dir/images/log")"/*.tar "$dir/images/"
# For the takeover of a Bitnami release: etcd with a shell, for its hook, and an etcd of the older minor.
for minor in 3.5 3.6; do
	tool=$ETCDINIT_TOOLS_DIR/etcd-$minor
	programs=("$tool/etcd=/usr/local/bin/etcd" "$tool/etcdctl=/usr/local/bin/etcdctl")
	"$dir/images/archive" "localhost/bitnami-layout:$minor" "$dir/images/bitnami-$minor.tar" /usr/local/bin/etcd "${programs[@]}" \
		"$(command -v busybox)=/bin/sh"
	[ $minor = 3.6 ] || "$dir/images/archive" "gcr.io/etcd-development/etcd:v$("$tool/etcd" --version | sed -n 's/^etcd Version: //p')" \
		"$dir/images/etcd-$minor.tar" /usr/local/bin/etcd "${programs[@]}"
done
# For a StatefulSet of one's own: etcd with a shell, and with /var/run as a link, as in images that are based on Debian.
for minor in 3.5 3.6; do
	tool=$ETCDINIT_TOOLS_DIR/etcd-$minor
	"$dir/images/archive" "localhost/debian-layout:$minor" "$dir/images/debian-$minor.tar" /usr/local/bin/etcd \
		"$tool/etcd=/usr/local/bin/etcd" "$tool/etcdctl=/usr/local/bin/etcdctl" "$(command -v busybox)=/bin/sh" link:/run=/var/run
done
# For the temporary containers that delete old data and change files on the backup PVC.
"$dir/images/archive" "docker.io/library/$(grep -o 'busybox:[0-9.]*' docs/operations-kubernetes.md)" "$dir/images/busybox.tar" /bin/sh \
	"$(command -v busybox)=/bin/sh" link:sh=/bin/{rm,mv,sleep,tar,test}
# kubectl-etcdinit must work with pods that run v1.16.0, because nobody upgrades during an outage.
mkdir "$dir/images/v1.16.0"
git archive beeeace676075ed97f85236f550c25451440ca6c | tar -x -C "$dir/images/v1.16.0"
"$dir/images/v1.16.0/tools/compile" -buildvcs=false -o "$dir/images/etcdinit" ./cmd/etcdinit
"$dir/images/archive" localhost/etcdinit:v1.16.0 "$dir/images/v1.16.0.tar" entrypoint:/etcdinit "$dir/images/etcdinit=/etcdinit"

# The tests of upgrades start from the latest release. Its image has the name that its chart expects.
released=$dir/source/released
mkdir "$released"
git archive "$(cat internal/testkit/release/commit)" | tar -x -C "$released"
"$released/tools/compile" -buildvcs=false -o "$dir/images/etcdinit" ./cmd/etcdinit
tag=$(sed -n 's/^version: /v/p' "$released/deploy/helm/Chart.yaml")
! grep -qx "version: ${tag#v}" deploy/helm/Chart.yaml || { echo "e2e/kubernetes: $tag is released already: raise the version" >&2; exit 1; }
"$dir/images/archive" "ghcr.io/etcdinit/etcdinit:$tag" "$dir/images/released.tar" entrypoint:/etcdinit "$dir/images/etcdinit=/etcdinit"

cp -r deploy docs "$dir/source/"
mkdir -p "$dir/source/plugins"
cp -r plugins/kubernetes "$dir/source/plugins/"
ln -sfn "$ETCDINIT_TOOLS_DIR/helm/helm" "$dir/bin/helm"
tools/compile -o "$dir/bin/etcdinit" ./cmd/etcdinit
tools/compile -C cmd/kubectl-etcdinit -o "$dir/bin/kubectl-etcdinit" .
go test -c -tags kubernetes -o "$dir/bin/tests" ./e2e/kubernetes
"$cluster" up "$dir"
for image in "$dir"/images/*.tar; do "$cluster" load "$dir" "$image"; done

if [ "${1-}" = up ]; then
	trap - EXIT INT TERM
	echo "use it:       $cluster run $dir kubectl get pods -A"
	echo "take it down: $cluster down $dir && rm -rf $dir"
	exit 0
fi
export ETCDINIT_K8S_DIR=$dir
status=0
cd e2e/kubernetes
# The tests themselves wait for room on the node (parallel_test.go).
"$cluster" run "$dir" "$dir/bin/tests" -test.v -test.parallel 100 -test.timeout "${ETCDINIT_K8S_TIMEOUT:-140m}" "$@" &
tests=$!
wait $tests || status=$?
finish $status

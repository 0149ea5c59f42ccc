#!/usr/bin/env bash
# ignition.sh: butane translates the example for Ignition, and its result must hold the files that the example names.
#
# Needs jq, gunzip and butane (tools/build butane).
set -euo pipefail
cd "$(dirname "$0")/../.."
folder=deploy/systemd/provisioning
tools=${ETCDINIT_TOOLS_DIR:-$PWD/.cache/tools}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() { echo "e2e/systemd: $*" >&2; exit 1; }

# The places of the checksums stand for those of the reader's own downloads.
sed "s/sha256-…/sha256-$(printf '%064d' 0)/" $folder/butane.yaml >"$work/etcd.bu"
"$tools/butane/butane" --strict --files-dir deploy/systemd "$work/etcd.bu" >"$work/etcd.ign" 2>"$work/log" || { cat "$work/log" >&2; fail "butane does not take the snippet"; }
jq -r '.storage.files[] | select(.path == "/etc/etcd/etcd.yaml").contents | select(.compression == "gzip").source | sub("^data:;base64,"; "")' "$work/etcd.ign" |
	base64 -d | gunzip | cmp - deploy/systemd/config-file/etcd.yaml || fail "the Ignition file does not hold etcd.yaml"
jq -j '.systemd.units[] | select(.name == "etcd.service" and .enabled).contents' "$work/etcd.ign" | cmp - deploy/systemd/exec/etcd.service || fail "the Ignition file does not hold etcd.service"
echo "ci: butane --strict translates the Ignition snippet"

#!/usr/bin/env bash
# snippets.sh [ignition]: the examples in deploy/systemd/provisioning for Ansible and cloud-init, or the one for
# Ignition, read by the programs that their users run. ansible-playbook checks the syntax and that the
# modules exist. butane translates, and its result must hold the files that the example names.
#
# Needs ansible-playbook, ansible-doc and cloud-init, or for Ignition jq, gunzip and butane (tools/build butane).
set -euo pipefail
cd "$(dirname "$0")/../.."
folder=deploy/systemd/provisioning
tools=${ETCDINIT_TOOLS_DIR:-$PWD/.cache/tools}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() { echo "e2e/systemd: $*" >&2; exit 1; }

if [ "${1-}" = ignition ]; then
	# The places of the checksums stand for those of the reader's own downloads.
	sed "s/sha256-…/sha256-$(printf '%064d' 0)/" $folder/butane.yaml >"$work/etcd.bu"
	"$tools/butane/butane" --strict --files-dir deploy/systemd "$work/etcd.bu" >"$work/etcd.ign" 2>"$work/log" || { cat "$work/log" >&2; fail "butane does not take the snippet"; }
	jq -r '.storage.files[] | select(.path == "/etc/etcd/etcd.yaml").contents | select(.compression == "gzip").source | sub("^data:;base64,"; "")' "$work/etcd.ign" |
		base64 -d | gunzip | cmp - deploy/systemd/config-file/etcd.yaml || fail "the Ignition file does not hold etcd.yaml"
	jq -j '.systemd.units[] | select(.name == "etcd.service" and .enabled).contents' "$work/etcd.ign" | cmp - deploy/systemd/exec/etcd.service || fail "the Ignition file does not hold etcd.service"
	echo "ci: butane --strict translates the Ignition snippet"
	exit 0
fi

ansible-playbook --syntax-check -i etcd, $folder/ansible.yaml >"$work/log" 2>&1 || { cat "$work/log" >&2; fail "ansible-playbook does not take the playbook"; }
modules=$(grep -o 'ansible\.builtin\.[a-z_]*' $folder/ansible.yaml | sort -u)
for module in $modules; do ansible-doc -t module "$module" >"$work/log" 2>&1 || { cat "$work/log" >&2; fail "Ansible has no module $module"; }; done
for file in $(sed -n 's/^ *src: \(.*\)/\1/p' $folder/ansible.yaml); do [ -f "$file" ] || fail "the playbook copies $file, which is not there"; done

cloud-init schema --config-file $folder/cloud-init.yaml >"$work/log" 2>&1 || { cat "$work/log" >&2; fail "cloud-init does not take the user data"; }
examples=$(grep -o '/usr/share/etcdinit/examples/[a-z./-]*' $folder/cloud-init.yaml) || fail "the user data copy no example"
for file in $examples; do [ -f "deploy/systemd/${file#*/examples/}" ] || fail "the user data copy $file, which is not there"; done
echo "ci: cloud-init $(cloud-init --version 2>&1 | grep -oE '[0-9.]+' | head -n 1) takes the user data"
echo "ci: Ansible $(ansible-playbook --version | sed -n '1s/.*core \([0-9.]*\).*/\1/p') takes the playbook and has $(wc -w <<<"$modules") of its modules"

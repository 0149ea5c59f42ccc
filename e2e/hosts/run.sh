#!/usr/bin/env bash
# run.sh: the pages in docs/hosts and their recoveries, word for word, with the built package. Each kind of
# host gets three booted Debian machines whose etcd, with TLS, runs before etcdinit is installed.
# The kind "procedures" runs kubeadm's own join, upgrade and reset on two more machines. The kinds that
# begin with "playbook_" use deploy/hosts/playbook.yaml instead of the steps by hand, and those with "create" test create.yaml.
#
#   ETCDINIT_TEST_ONLY      only these kinds, of: debian kubespray autobase kubeadm procedures
#                           playbook_debian playbook_kubespray playbook_autobase playbook_released playbook_rpm
#                           create create_refusals create_takeover
#   ETCDINIT_SYSTEMD_ROOT   keep the Debian root in this archive (.cache/systemd/hosts-root.tar), and one with rpm beside it
#
# Needs root, systemd-nspawn, mmdebstrap, ip, nsenter, openssl, age, curl, containerd, runc, prometheus, promtool, ssh, ansible-playbook, dnsmasq,
# apt-get for Debian's etcd and node_exporter, and the tools ansible, etcd-3.5, etcd-3.6, etcd-3.7, kubeadm, nfpm and seaweedfs (tools/build).
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" = 0 ] || { echo "e2e/hosts: needs root" >&2; exit 20; }
tools=${ETCDINIT_TOOLS_DIR:-$PWD/.cache/tools}
# shellcheck source=e2e/systemd/lab.sh
. e2e/systemd/lab.sh
other_labs=() # the processes of the labs that run beside this one
finish() {
	trap - EXIT
	trap '' INT TERM
	local n
	if [ "$1" != 0 ]; then
		for n in "${machines[@]}"; do on "$n" journalctl --no-pager >"$dir/$n/journal" 2>&1 || true; done
	fi
	for n in "${other_labs[@]}"; do
		kill "$n" 2>/dev/null || true
		wait "$n" || true
	done
	lab_down || true
	if [ "$1" = 0 ]; then rm -rf "$dir"; else
		rm -rf "${dir:?}"/{base,extra-base} "$dir"/*/{tree,work,upper/usr}
		echo "e2e/hosts: the logs and what the machines wrote are in $dir" >&2
	fi
	exit "$1"
}
set_traps() {
	trap 'finish $?' EXIT
	trap 'finish 130' INT
	trap 'finish 143' TERM
}
set_traps
ran=$dir/ran
packages=$dir/packages
# shellcheck source=e2e/readme.sh
. e2e/readme.sh
# shellcheck source=e2e/hosts/alerts.sh
. e2e/hosts/alerts.sh
# shellcheck source=e2e/hosts/units.sh
. e2e/hosts/units.sh
# shellcheck source=e2e/hosts/kubeadm.sh
. e2e/hosts/kubeadm.sh
# shellcheck source=e2e/hosts/procedures.sh
. e2e/hosts/procedures.sh
# shellcheck source=e2e/hosts/workstation.sh
. e2e/hosts/workstation.sh
# shellcheck source=e2e/hosts/playbook.sh
. e2e/hosts/playbook.sh
# shellcheck source=e2e/hosts/rollback.sh
. e2e/hosts/rollback.sh
# shellcheck source=e2e/hosts/create.sh
. e2e/hosts/create.sh

# The nodes of kubeadm follow two pages, whose blocks have different names.
kubeadm_pages=$dir/kubeadm-pages.md
cat docs/hosts/kubeadm.md docs/recovery-kubeadm.md >"$kubeadm_pages"

page=  # the page of the current kind
tls=() # etcdctl's flags for its certificates
bucket='' # its location in S3
snapshot='' old_cluster='' # choose_snapshot and before_the_loss set them

# on_page TEXT: the current kind's page has it as inline code.
on_page() { grep -qF -- "\`$1\`" "$page" || fail "$page lacks $1"; }

# saw_as_on_page TEXT: the last commands have printed what the page tells the reader to look for.
saw_as_on_page() {
	on_page "$1"
	saw "$1"
}

# commands BLOCK: the commands of the current kind's page.
commands() { block "$page" "$1"; }

# root_backups: the commands that set up backups where etcd runs as root. kubeadm's page links to them.
root_backups() {
	local page=docs/hosts/README.md
	block "$page" root-backups
}

# shows N BLOCK TEXT: the page's commands print this text on a machine, and not inside a line of JSON.
shows() {
	on "$1" sh -ec "$(commands "$2")" >"$dir/shown" 2>&1 || true
	grep -F -- "$3" "$dir/shown" | grep -vF '"msg"' || { cat "$dir/shown"; return 1; }
}

ctl() {
	local n=$1
	shift
	on "$n" /opt/etcdctl --endpoints=https://127.0.0.1:2379 "${tls[@]}" "$@"
}

# cluster_id N, member_id N: what the etcd on a machine reports of itself.
cluster_id() { ctl "$1" endpoint status -w fields | awk '/"ClusterID"/ { print $3 }'; }
member_id() { ctl "$1" endpoint status -w fields | awk '/"MemberID"/ { print $3 }'; }

# three_voters N: the page's check passes on a machine, and reports three voters. The status is not enough,
# because it is also 0 between the removal and the addition of a replacement.
three_voters() {
	local report status=0
	report=$(on "$1" sh -ec "$(commands check)" 2>&1) || status=$?
	echo "$report"
	[ $status = 0 ] && [[ $report == *'3 of 3 voters'* ]]
}

# healthy: wait until every machine reports three healthy voters.
healthy() {
	local n
	for n in "${machines[@]}"; do until_ok 180 "a healthy cluster of three" three_voters "$n"; done
}

# has KEY: all machines are in one cluster, and serve the key.
has() {
	local n
	for n in "${machines[@]}"; do
		[ "$(ctl "$n" get --print-value-only "$1")" = "of $1" ] || fail "machine $n lacks the key $1"
		[ "$(cluster_id "$n")" = "$(cluster_id "${machines[0]}")" ] || fail "machine $n is in another cluster"
	done
}
put() { until_ok 60 "a write" ctl "${machines[0]}" put "$1" "of $1"; }

# start_machines N...: boot them with an empty backup volume.
start_machines() {
	machines=("$@")
	rm -rf "$dir/shared"
	new_machines
}

# new_machines: create and boot all machines. Like minimized Ubuntu, they install no documents.
new_machines() {
	local n
	for n in "${machines[@]}"; do
		machine "$n"
		mkdir -p "$dir/$n/tree/srv/etcdinit/dist"
		cp -r "$packages" "$dir/$n/tree/srv/etcdinit/dist/"
		cp "$tools/etcd-3.6/etcdctl" "$dir/$n/tree/opt/"
		echo 'path-exclude=/usr/share/doc/*' >"$dir/$n/tree/etc/dpkg/dpkg.cfg.d/excludes"
	done
	boot_and_wait "${machines[@]}"
}

stop_machines() {
	power_off "${machines[@]}"
	machines=()
}

# before_the_prefix: the package alone gives the daily commands and both services. FILE has etcd's settings.
before_the_prefix() {
	local n backups first=${machines[0]} location=SNAPSHOT_LOCATION=/var/backups/etcd/snapshots
	case $kind in
	kubespray | kubeadm) backups=$(root_backups) ;;
	*) backups=$(commands backups) ;;
	esac
	put before
	install_package
	[ "$kind" = kubeadm ] || sh_every "$(commands file)"
	healthy
	saw "$1"
	# The last machine already has a location, which must remain. It is another spelling of the others'.
	sh_on "${machines[2]}" "echo $location/ >>/etc/etcd/etcdinit.env"
	for n in "${machines[@]}"; do
		[ "$n" != "${machines[2]}" ] || location+=/
		sh_on "$n" "$backups"
		[ "$(on "$n" grep ^SNAPSHOT_LOCATION= /etc/etcd/etcdinit.env)" = "$location" ] || fail "machine $n does not have only $location"
		sh_on "$n" 'systemctl is-active etcdinit-snapshot.timer; ! systemctl is-enabled etcdinit-defrag.timer'
	done
	[ "$(find "$dir/shared/snapshots" -type f | wc -l)" = 1 ] || fail "the services did not save exactly one snapshot"
	sh_on "$first" 'etcdinit snapshot save; etcdinit defrag --min-free 0'
	[ "$(find "$dir/shared/snapshots" -type f | wc -l)" = 2 ] || fail "the manual save is not beside the service's"
	sh_on "$first" 'echo ETCDINIT_MIN_FREE=0 >>/etc/etcd/etcdinit.env; systemctl start etcdinit-defrag; journalctl -u etcdinit-defrag'
	saw defragmented
	step "$kind: members, a save, a defragmentation and both services work before the prefix"
}

# save KEY: the service saves a snapshot with this key.
save() {
	put "$1"
	sh_on "${machines[1]-${machines[0]}}" 'echo ETCDINIT_MIN_AGE=0s >>/etc/etcd/etcdinit.env; systemctl start etcdinit-snapshot'
}

# forecast N: the page's command announces the wait for a manual restore.
forecast() {
	until_ok 120 "the forecast of machine $1" shows "$1" forecast 'if all disks are lost: wait, then stop (34)'
}

# s3_with_encryption: start an S3 server, and let all machines save encrypted snapshots to it, as backup.md says.
s3_with_encryption() {
	local n
	bucket=s3://backups/$kind
	[ -d "$dir/s3" ] || s3_up
	for n in "${machines[@]}"; do
		sed -n '/^\[default\]$/,/^aws_secret/p' docs/backup-reference.md | sed "s/KEY-ID/$s3_id/; s/SECRET/$s3_secret/" >"$dir/$n/tree/etc/etcd/aws-credentials"
	done
	cp "$(command -v age-keygen)" "$dir/${machines[0]}/tree/usr/bin/"
	sh_on "${machines[0]}" "$(block docs/install-systemd.md secrets-directory; block docs/backup.md key)"
	for n in "${machines[@]}"; do cp "$dir/${machines[0]}/tree/srv/etcdinit/etcd-secrets/backup-key.txt" "$dir/$n/tree/srv/etcdinit/"; done
	sh_every "printf '%s\n' SNAPSHOT_LOCATION=$bucket AWS_ENDPOINT_URL=$endpoint AWS_SHARED_CREDENTIALS_FILE=/etc/etcd/aws-credentials \
		>>/etc/etcd/etcdinit.env; cd /etc/etcd; chown root:etcd etcdinit.env aws-credentials; chmod 640 etcdinit.env aws-credentials"
	sh_every "$(block docs/backup.md encrypt)"
	save only-in-s3
	sh_on "${machines[0]}" 'etcdinit snapshot status'
	saw "$bucket/"
	saw .age
}

# choose_snapshot: step 1 of going back, for the newest snapshot. It sets $snapshot and $old_cluster.
choose_snapshot() {
	local choose first=${machines[0]}
	sh_on "$first" "$(commands check)"
	old_cluster=$(sed -n 's/^cluster \([0-9a-f]*\),.*/\1/p' "$dir/last")
	sh_on "$first" 'etcdinit snapshot status'
	snapshot=$(awk '$1 == "snapshot" { print $2 }' "$dir/last")
	put discarded
	sh_on "$first" "$(recovery_commands save)"
	if [[ $snapshot == s3://* ]]; then
		s3_request -X PUT -H "x-amz-copy-source: /${snapshot#s3://}" "$endpoint/${snapshot#s3://}.keep" >/dev/null
		s3_request -X DELETE "$endpoint/${snapshot#s3://}"
	fi
	choose=$(recovery_commands choose)
	sh_on "$first" "$(filled "$choose")"
}

# recovery_commands BLOCK: the commands of recovery.md. kubeadm's page has some of its own, and another data directory.
recovery_commands() {
	case $kind/$1 in
	kubeadm/save | kubeadm/choose) commands "$1" ;;
	kubeadm/*) block docs/recovery.md "$1" | sed 's|/var/lib/etcd/default|/var/lib/etcd|' ;;
	*/save) block docs/backup.md save ;;
	*) block docs/recovery.md "$1" ;;
	esac
}

# filled COMMANDS: the commands with the chosen snapshot and the old cluster's ID.
filled() {
	ran "$1"
	sed "s|/var/backups/etcd/snapshots/NAME|$snapshot|; s|CLUSTER-ID|$old_cluster|" <<<"$1"
}

# went_back KEY: a new cluster serves this key, and not the write after the snapshot. It saves, and the old data is deleted.
went_back() {
	healthy
	! grep "^cluster $old_cluster," "$dir/last" || fail "the restored cluster has the old ID"
	has "$1"
	[ -z "$(ctl "${machines[0]}" get discarded)" ] || fail "the discarded write is back"
	sh_on "${machines[0]}" "$(recovery_commands save)"
	delete_old_data
}

# delete_old_data: the cleanup script leaves only the database that is in use.
delete_old_data() {
	local n
	for n in "${machines[@]}"; do
		until_ok 60 "the deletion of the old data" on "$n" sh -ec "$(recovery_commands delete-old)"
		[ "$(on "$n" find /var/lib/etcd -name db | wc -l)" = 1 ] || fail "machine $n does not have exactly one database"
	done
}

# run_kinds KIND...: test these kinds, one after another.
run_kinds() {
	lab_net 11 12 13 21 22 23 31 32 33 41 42 43 44 45 {61..67} 71 72 73 81 82 83 {91..94} {101..104} {111..116}
	for kind in "$@"; do
		page=docs/hosts/README.md
		[ "$kind" != kubeadm ] || page=$kubeadm_pages
		"with_$kind"
		stop_machines
	done
}

step "build"
root=${ETCDINIT_SYSTEMD_ROOT:-$PWD/.cache/systemd/hosts-root.tar}
lab_root "$root" python3,openssh-server,sudo
mkdir "$dir/base"
tar -C "$dir/base" -xpf "$root"
lab_download prometheus-node-exporter
tools/packages "$packages" >"$dir/packages.log" 2>&1 || { cat "$dir/packages.log" >&2; fail "the packages cannot be built"; }
for name in troubleshooting.md operations.md backup.md recovery.md security.md hosts/kubeadm.md design/restore.md examples/exec/etcd.service; do
	dpkg-deb -c "$packages"/*.deb | grep -F "/usr/share/doc/etcdinit/$name" >/dev/null || fail "the package lacks $name"
done

if [ -n "${ETCDINIT_TEST_ONLY-}" ]; then
	# shellcheck disable=SC2086 # a kind each
	run_kinds $ETCDINIT_TEST_ONLY
	exit 0
fi

# run_beside KIND...: test these kinds in a lab of their own, in the background.
run_beside() {
	(
		other_labs=()
		new_lab
		set_traps
		run_kinds "$@"
	) &
	other_labs+=($!)
}

# The labs take about equally long. kubeadm's mostly waits for its kubelets.
build_released_packages
unpack_extra_root
run_beside kubeadm
run_beside playbook_autobase playbook_kubespray playbook_debian
run_beside create create_refusals create_takeover playbook_released playbook_rpm
run_kinds debian kubespray autobase procedures
for pid in "${other_labs[@]}"; do wait "$pid"; done
other_labs=()
complete "$kubeadm_pages" # TestCommandsOfPagesAreRun covers the other pages.

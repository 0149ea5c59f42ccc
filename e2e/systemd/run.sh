#!/usr/bin/env bash
# run.sh: the units of deploy/systemd on real systemd: three booted Debian machines and a DNS server.
#
# First Debian's etcd-server, whose package starts its own cluster, then the reader's own units (own-unit.sh, restricted-units.sh),
# the examples for automation (provisioning.sh),
# a current etcd with each of the other setups, the way from README.md to production (production.sh, lifecycle.sh), and
# the upgrade of clusters from an older manual (old-clusters.sh). The commands are those of
# docs/install-systemd.md, deploy/systemd/README.md and deploy/packages/README.md, word for word and
# all of them. The daily commands of docs/operations.md and docs/backup.md run on the production cluster.
#
#   ETCDINIT_TEST_ONLY           only these parts, of: debian own own-debian restricted promotion provisioning plugin forms production drill s3-outage old addresses retries packages
#   ETCDINIT_E2E_DEBIAN          the Debian release of the machines: 12 or 13 (the default)
#   ETCDINIT_SYSTEMD_ROOT        keep the Debian root in this archive (.cache/systemd/root-RELEASE.tar), and that of provisioning.sh beside it
#
# Needs root, systemd-nspawn, mmdebstrap, dnsmasq, ip, nsenter, make, openssl, rpm, jq, curl, prometheus, promtool, tmux, and
# apt-get for Debian's etcd and node_exporter.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" = 0 ] || { echo "e2e/systemd: needs root" >&2; exit 20; }
tools=${ETCDINIT_TOOLS_DIR:-$PWD/.cache/tools}
# shellcheck source=e2e/systemd/lab.sh
. e2e/systemd/lab.sh
finish() {
	trap - EXIT INT TERM
	lab_down || true
	if [ "$1" = 0 ]; then rm -rf "$dir"; else
		for n in "${!booted[@]}"; do rm -rf "${dir:?}/$n"/{tree,work}; done
		rm -rf "${dir:?}"/{base,provisioning-base,source,older,release,program,old-tree}
		echo "e2e/systemd: the logs and what the machines wrote are in $dir" >&2
	fi
	exit "$1"
}
trap 'finish $?' EXIT
trap 'finish 130' INT
trap 'finish 143' TERM

readme=deploy/systemd/README.md
manual=docs/install-systemd.md
packages=deploy/packages/README.md
operations=docs/operations.md
backup=docs/backup.md
recovery=docs/recovery.md
# The release to which the machines upgrade from a test build.
release=$(tools/version | tr -d v)
settings=/etc/etcd/etcdinit.env
secrets=$dir/source/etcd-secrets
host_numbers=() # the N of each machine's name etcd-N, unless they count from 1
debian=${ETCDINIT_E2E_DEBIAN:-13}
root_archive=${ETCDINIT_SYSTEMD_ROOT:-$PWD/.cache/systemd/root-$debian.tar}
ran=$dir/ran
# shellcheck source=e2e/readme.sh
. e2e/readme.sh
# shellcheck source=e2e/systemd/production.sh
. e2e/systemd/production.sh
# shellcheck source=e2e/systemd/lifecycle.sh
. e2e/systemd/lifecycle.sh
# shellcheck source=e2e/systemd/old-clusters.sh
. e2e/systemd/old-clusters.sh
# shellcheck source=e2e/systemd/own-unit.sh
. e2e/systemd/own-unit.sh
# shellcheck source=e2e/systemd/restricted-units.sh
. e2e/systemd/restricted-units.sh
# shellcheck source=e2e/systemd/promotion.sh
. e2e/systemd/promotion.sh
# shellcheck source=e2e/systemd/removal.sh
. e2e/systemd/removal.sh
# shellcheck source=e2e/systemd/provisioning.sh
. e2e/systemd/provisioning.sh
# shellcheck source=e2e/systemd/plugin.sh
. e2e/systemd/plugin.sh

# without_tls: set the commands that check the cluster, how etcdctl reaches a machine's own etcd, and the SRV records' suffix.
without_tls() {
	health='etcdctl endpoint health --endpoints=http://etcd-1.example.org:2379,http://etcd-2.example.org:2379,http://etcd-3.example.org:2379'
	etcdctl=(etcdctl --endpoints=http://localhost:2379)
	srv_suffix=
}
without_tls

# desk COMMANDS: run them on the trusted machine that keeps etcd-secrets.
desk() { PATH=$dir/program/usr/bin:$PATH here "$1" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "this fails: $1"; }; }

# certificates [PAGE BLOCK]: make new secrets by the manual's command, and use them for the checks.
certificates() {
	rm -rf "$secrets"
	desk "$(block "${1-$manual}" "${2-certificates}")"
	with_tls
}

# with_tls: like without_tls, for a cluster with the manual's certificates and no authentication.
with_tls() {
	health=$(block $manual health)
	etcdctl=(sh -ec "$(block $manual etcdctl | head -n 1)"'; exec etcdctl "$@"' sh)
	srv_suffix=-ssl
}

# distribute FILE...: copy these secrets to the current folder of all machines.
distribute() {
	local n
	for n in "${machines[@]}"; do (cd "$secrets" && cp "$@" "$dir/$n/tree/srv/etcdinit/"); done
}

# configure: "Configure the members", in a shell with a strict umask.
configure() {
	distribute ca.crt tls.crt tls.key jwt.key
	every sh -ec 'umask 077; eval "$0"' "$(block $manual configure)" &>"$dir/last" || { cat "$dir/last" >&2; fail "configure: the commands fail"; }
}

# journal_command PAGE: the command that the page prescribes for a failed start.
journal_command() { sed -n '/^### If etcd does not start/,/^#/s/^Run `\([^`]*\)`.*/\1/p' "$1" | grep . || fail "$1 has no command for a failed start"; }

# first_cluster: "Start the cluster", on the machines 21 to 23.
first_cluster() {
	certificates
	records
	refused 23 "$(block $manual configure)"
	on 23 test ! -e /etc/etcd/etcd.yaml || fail "the steps continue without the certificates"
	configure
	refused 23 "$(block $manual configure)"
	every sh -ec 'umask 077; eval "$0"' "$(block $manual unit)" &>"$dir/last" || { cat "$dir/last" >&2; fail "unit: the commands fail"; }
	sh_on 21 'etcdinit discover'
	saw '*     etcd-1  192.0.2.21  https://'
	closed_to_strangers 21 "$secrets"

	sh_on 23 'chmod g-r /etc/etcd/tls/tls.key; systemctl restart --no-block etcd'
	until_ok 60 "the cause of a failed start" on 23 sh -c "$(journal_command $manual) | grep 'tls.key.*permission denied'"
	must 23 unit
}

# ctl I ARGUMENT...: etcdctl on the machine with this index.
ctl() {
	local n=${machines[$1]}
	shift
	on "$n" "${etcdctl[@]}" "$@"
}

# records: the manual's records, with $srv_suffix, for the current machines. Those after the third get copies of the third's.
records() {
	local n lines number
	printf 'port=53\nlisten-address=192.0.2.53\nbind-interfaces\n%s\n' "$(grep '^local=' $manual)" >"$dir/dns.conf"
	lines=$(grep -E '^(host-record|srv-host)=' $manual | sed "s/-ssl\._tcp/$srv_suffix._tcp/")
	for ((n = 1; n <= ${#machines[@]}; n++)); do
		number=${host_numbers[n - 1]-$n}
		grep -F "etcd-$((n < 3 ? n : 3)).example.org" <<<"$lines" | sed "s/etcd-3\./etcd-$number./; s/192\.0\.2\.1[123]/192.0.2.${machines[n - 1]}/"
	done >>"$dir/dns.conf"
	dns_down
	dns_up "$dir/dns.conf"
}

# start_machines: boot them, each with the packages of the project in its current folder.
start_machines() {
	local n
	for n in "${machines[@]}"; do
		machine "$n"
		mkdir -p "$dir/$n/tree/srv/etcdinit/dist/packages"
		cp "$dir"/older/*.deb "$dir/$n/tree/srv/etcdinit/dist/packages/"
	done
	boot_and_wait "${machines[@]}"
}

# install_etcd: the current etcd, as from its release.
install_etcd() {
	local n
	for n in "${machines[@]}"; do install -m 0755 "$tools"/etcd-3.7/{etcd,etcdctl} "$dir/$n/tree/usr/bin/"; done
}

# install_from FOLDER: the .deb in this folder, on all machines.
install_from() {
	local n
	for n in "${machines[@]}"; do
		rm "$dir/$n"/tree/srv/etcdinit/dist/packages/*
		cp "$1"/*.deb "$dir/$n/tree/srv/etcdinit/dist/packages/"
	done
	install_package
}

# set_up BLOCK [PAGE]: a page's commands, on all machines at once.
set_up() { every sh -ec "$(block "${2-$readme}" "$1")" 2>"$dir/enable" || { cat "$dir/enable" >&2; on "${machines[0]}" systemctl status etcd etcdinit --no-pager --full >&2; fail "$1: the commands fail"; }; }

# drop_in_commands SETUP: commands that install the drop-in of the setup config-file or debian, as its comments say.
# For config-file, they also install the example configuration and unit.
drop_in_commands() {
	local source=/usr/share/etcdinit/examples/$1
	if [ "$1" = config-file ]; then
		echo "install -m 0644 $source/etcd.yaml /etc/etcd/etcd.yaml"
		echo "install -m 0644 $source/etcd.service /etc/systemd/system/etcd.service"
	fi
	echo "install -D -m 0644 $source/etcdinit.conf /etc/systemd/system/etcd.service.d/etcdinit.conf"
}

# healthy KEY: the first three answer, all are one cluster, and what the second was told as KEY the last knows.
healthy() {
	until_ok 60 "a healthy cluster" on "${machines[0]}" sh -ec "$health"
	[ "$(ctl -1 get --print-value-only "$1")" = "of $1" ] || fail "the key $1 is not there"
	# shellcheck disable=SC2046,SC2048 # a number each
	[ "$(ctl 0 member list | cut -d , -f 3 | sort | tr -d '\n')" = "$(printf ' etcd-%d' ${host_numbers[*]:-$(seq ${#machines[@]})})" ] || fail "not the members of the records"
}
put() { ctl 1 put "$1" "of $1" >/dev/null || fail "the key $1 was not written"; }

# status_line UNIT STATUS N WORD...: systemctl status says the exit status, one reason, and the words.
status_line() {
	local unit=$1 status=$2 n=$3 word
	shift 3
	on "$n" systemctl status "$unit" --no-pager --full --lines=20 >"$dir/status" 2>&1 || true
	grep -qE "status=${status}[/)]" "$dir/status" || { cat "$dir/status" >&2; fail "systemctl status $unit does not show status $status"; }
	[ "$(grep -c '\]: etcdinit: ' "$dir/status")" = 1 ] || { cat "$dir/status" >&2; fail "not one line tells the error"; }
	for word in "$@"; do
		grep -qF -- "$word" "$dir/status" || { cat "$dir/status" >&2; fail "the status does not say: $word"; }
	done
}

# printed: the commands of the refusal that status_line saw, a line each.
printed() { sed -n 's/^.*\]:  *[0-9]\. //p' "$dir/status"; }

# verified UNIT...: systemd-analyze verify has nothing to say.
verified() {
	local said
	said=$(on "${machines[0]}" systemd-analyze verify "$@" 2>&1 | grep -vE "Command 'man .*' failed" || true)
	[ -z "$said" ] || fail "systemd-analyze verify $*: $said"
}

# exposure UNIT TEXT: its score is the one that the README gives on the line that holds TEXT.
exposure() {
	local is
	is=$(on "${machines[0]}" systemd-analyze security --no-pager "$1" | sed -n 's/.*exposure level for [^:]*: \([0-9.]*\) .*/\1/p')
	echo "ci: exposure of $2: $is"
	grep -F "$2" $readme | grep -qF "| $is |" || { echo "e2e/systemd: $readme gives another exposure than $is for $2" >&2; exposed=1; }
}
exposed=0

# reboot_without_dns: etcdinit has finished on each, and etcd runs; whether
# the members find each other is up to who else knows their names.
reboot_without_dns() {
	local n
	dns_down
	reboot_all
	for n in "${machines[@]}"; do
		until_ok 60 "etcd on machine $n after the reboot" on "$n" sh -c '[ "$(cat /proc/$(systemctl show etcd -P MainPID)/comm)" = etcd ]'
	done
}

# full_root_disk KEY: etcd restarts and a snapshot is saved, while the directories that the units use on the root
# disk have no room. Without free inodes, mkdir fails as it does on a full ext4.
full_root_disk() {
	local n=${machines[0]} full=(/tmp /var/tmp /var/lib/etcdinit) path
	for path in "${full[@]}"; do
		on "$n" mount -t tmpfs -o nr_inodes=1 full "$path"
		! on "$n" mkdir "$path/room" 2>/dev/null || fail "$path is not full"
	done
	on "$n" systemctl restart etcd || { on "$n" journalctl -u etcd -u etcdinit -n 10 >&2; fail "a full root disk stops the restart"; }
	healthy "$1"
	create_location "$n"
	save_by_service "$n"
	[ -n "$(snapshots)" ] || fail "a full root disk stops the backup"
	rm -r "$dir/shared/snapshots"
	on "$n" umount "${full[@]}"
}

# lose_disk UNIT: the second machine loses its disk and refuses.
lose_disk() {
	local n=${machines[1]}
	on "$n" systemctl stop etcd
	on "$n" sh -c 'rm -rf /var/lib/etcd/default'
	! on "$n" systemctl start etcd 2>/dev/null || fail "etcd starts on an empty disk"
	status_line "$1" 42 "$n" 'members remove' 'ETCDINIT_IF_RUNNING=join' etcd-2
	[ -z "$(on "$n" sh -c 'ls -A /var/lib/etcd/default 2>/dev/null')" ] || fail "something was written to the empty disk"
	on "$n" journalctl -u etcd -u etcdinit >"$dir/lines"
	grep -q 'has an empty data directory' "$dir/lines" || { tail "$dir/lines" >&2; fail "the journal does not show the refusal"; }
}

# on_terminal N COMMAND: what a terminal of 80 columns shows of a command, with wrapped lines joined. The machine has
# the pager less, as most have. The window stays open until its text is read.
on_terminal() {
	local init window=(tmux -f /dev/null -S "$dir/tmux-$RANDOM")
	dpkg-deb --fsys-tarfile "$dir"/less_*.deb | tar -xO ./usr/bin/less | install -m 0755 /dev/stdin "$dir/$1/tree/usr/bin/less"
	init=$(pgrep -x -P "${booted[$1]}" systemd)
	"${window[@]}" new-session -d -x 80 -y 24 nsenter -t "$init" -m -u -i -n -p -C -r -w \
		env -i PATH=/usr/bin LC_ALL=C.UTF-8 TERM=screen sh -c "$2; echo finished; sleep 60"
	until_ok 30 "the end of the output, or a pager's prompt" sh -c '"$@" capture-pane -p | grep -E "^finished|^lines [0-9]"' sh "${window[@]}"
	"${window[@]}" capture-pane -p -J -S -
	"${window[@]}" kill-server
}

# repair_is_readable: after lose_disk, the recovery page's command shows the cause and each command whole.
repair_is_readable() {
	local n=${machines[1]} journal command
	journal=$(sed -n '/^## A member has lost its data/,/^## /s/.*`\(journalctl [^`]*\)`.*/\1/p' $recovery | grep -m 1 .) || fail "$recovery names no command that shows the repair"
	on_terminal "$n" "$journal" >"$dir/screen"
	while read -r command; do
		grep -qF -- "$command" "$dir/screen" || { cat "$dir/screen" >&2; fail "$journal does not show: $command"; }
	done < <(echo 'has an empty data directory'; printed)
	on_terminal "$n" "${journal/--no-pager/}" >"$dir/screen"
	! grep -qF -- "$(printed | head -n 1)" "$dir/screen" || fail "the pager cuts nothing, so this terminal proves nothing"
}

# heal KEY: run the commands that the refusal of lose_disk prints.
heal() {
	local n=${machines[1]} commands command
	mapfile -t commands < <(printed)
	[ ${#commands[@]} = 4 ] || fail "not four commands: ${commands[*]}"
	[[ ${commands[1]} == *"systemctl restart --no-block etcd.service" ]] || fail "the service is not started again by: ${commands[1]}"
	on "$n" systemctl reset-failed etcd
	for command in "${commands[@]}"; do
		on "$n" timeout 60 sh -ec "$command" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "this fails: $command"; }
	done
	healthy "$1"
}

# heal_alone KEY: a disk is lost, and the same service brings its member back, by the setting that
# the manual names. The exec form promotes its member itself; for the
# others there is a unit.
heal_alone() {
	local n=${machines[2]} before after
	before=$(ctl 0 member list | grep etcd-3 | cut -d , -f 1)
	on "$n" sh -ec "$(block $recovery replace)" || fail "the manual's command for the replacement fails"
	on "$n" sh -ec "echo ETCDINIT_REPLACE_AFTER=5s >>$settings; systemctl stop etcd; rm -rf /var/lib/etcd/default"
	[ "${form-}" = exec ] || on "$n" sh -ec "$(block $readme promote)" || fail "the README's command for the promotion fails"
	must "$n" restart "$recovery"
	on "$n" timeout 60 systemctl start etcd || { on "$n" systemctl status etcd --no-pager --full >&2; fail "the lost member does not come back by itself"; }
	until_ok 60 "the new member votes by itself" votes etcd-3
	[ "${form-}" = exec ] || until_ok 30 "the end of etcdinit-promote.service" on "$n" sh -c '[ "$(systemctl show etcdinit-promote -P ExecMainExitTimestampMonotonic)" != 0 ] && [ "$(systemctl show etcdinit-promote -P ExecMainStatus)" = 0 ]'
	healthy "$1"
	after=$(ctl 0 member list | grep etcd-3 | cut -d , -f 1)
	[ "$before" != "$after" ] || fail "the member is back under its old ID"
	on "$n" sh -ec "head -n -2 $settings >/run/settings; cat /run/settings >$settings"
}
votes() { ctl 0 member list | grep "$1.*false\$"; }

# disaster KEY: everything is gone but a snapshot, and the same service brings it back from
# etcdctl's file. Old watches end, and leases are kept.
disaster() {
	local n revision lease file=/backup/etcd.db
	revision=$(ctl 0 get "$1" -w json | jq .header.revision)
	lease=$(ctl 0 lease grant 3600 | cut -d ' ' -f 2)
	ctl 0 put leased kept --lease="$lease" >/dev/null
	ctl 0 snapshot save /srv/etcd.db >/dev/null 2>&1 || fail "no snapshot can be taken"
	every sh -c 'systemctl stop etcd; rm -rf /var/lib/etcd/default'
	for n in "${machines[@]}"; do
		install -D -m 0644 "$dir/${machines[0]}/tree/srv/etcd.db" "$dir/$n/tree$file"
		on "$n" sh -ec "$(block $recovery restore | sed "s|$location/|$file|")"
	done
	set_up start $recovery >/dev/null
	until_ok 30 "the snapshot's name in the logs" every sh -ec "$(block $recovery restored-file) | grep -F $file"
	healthy "$1"
	on "${machines[1]}" timeout 10 "${etcdctl[@]}" watch "$1" --rev="$revision" >"$dir/last" 2>&1 || true
	grep -q 'has been compacted' "$dir/last" || { cat "$dir/last" >&2; fail "a watch of the old cluster goes on"; }
	ctl 1 lease timetolive "$lease" --keys | grep -q leased || fail "the lease is gone"
	every sh -ec "rm $settings; systemctl restart etcd"
	healthy "$1"
}

# automatic_restore KEY: after the manual's steps for backups, all machines boot with empty disks, and the key is back.
automatic_restore() {
	local n
	set_up location $backup >/dev/null
	must "${machines[0]}" save $backup
	for n in "${machines[@]}"; do must "$n" status $backup; done
	set_up automatic $backup
	every sh -c 'systemctl stop etcd; rm -rf /var/lib/etcd/default'
	reboot_all
	until_ok 90 "the restore" every systemctl is-active etcd
	healthy "$1"
	rm -r "$dir/shared/snapshots"
}

# rebirth KEY: two of three disks are lost, and the manual's commands make a new cluster from the third.
rebirth() {
	local n old newest
	every systemctl stop etcd
	for n in "${machines[@]:1}"; do on "$n" rm -rf /var/lib/etcd/default; done
	every sh -ec "$(block $recovery remains)" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "the dry run of a rebirth fails"; }
	read -r _ old _ newest < <(grep -oE -- '--old-cluster [0-9a-f]+ --at-least [0-9/]+' "$dir/last") || { cat "$dir/last" >&2; fail "the dry run names no cluster"; }
	every sh -ec "$(block $recovery rebirth | sed "s|OLD-CLUSTER-ID|$old|; s|TERM/ENTRY|$newest|")" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "the rebirth fails"; }
	every systemctl start etcd || { on "${machines[0]}" systemctl status etcd --no-pager --full >&2; fail "etcd does not start after the rebirth"; }
	healthy "$1"
	every systemctl restart etcd
	healthy "$1"
}

# advised STATUS: the command that the troubleshooting page has for a status under systemd.
advised() { sed -n "/^## Under systemd/,/^## /s/^| $1, .*\`\([^\`]*\)\` *|\$/\1/p" docs/troubleshooting.md | grep . || fail "docs/troubleshooting.md has no command for $1"; }

# two_rows: a missing directory and a process that holds it, by the commands of that table.
two_rows() {
	local n=${machines[1]}
	on "$n" sh -c 'systemctl stop etcd; mv /var/lib/etcd /var/lib/etcd.away'
	! on "$n" systemctl start etcd 2>/dev/null || fail "etcd starts without its directory"
	on "$n" systemctl status etcd >"$dir/last" || true
	grep -q 'status=226/' "$dir/last" || { cat "$dir/last" >&2; fail "a missing directory is not 226"; }
	on "$n" sh -ec "$(advised 226)"
	[ "$(on "$n" stat -c %U:%G:%a /var/lib/etcd)" = etcd:etcd:700 ] || fail "the page's command makes another directory"
	on "$n" sh -ec 'rmdir /var/lib/etcd; mv /var/lib/etcd.away /var/lib/etcd; systemctl reset-failed etcd; systemctl start etcd'
	on "$n" sh -ec "$(advised 32)" >"$dir/last" || { cat "$dir/last" >&2; fail "the page's command for 32 fails"; }
	grep -q '/usr/bin/etcd' "$dir/last" || { cat "$dir/last" >&2; fail "the page's command for 32 does not show the etcd that runs"; }
}

# retried UNIT STATUS...: those of the statuses after which systemd starts the unit again.
retried() {
	on "${machines[0]}" sh -ec 'unit=$0
mkdir -p "/run/systemd/system/$unit.d"
printf "[Service]\nExecStart=\nExecStart=/bin/sh -c \"exit \$\$(cat /run/status)\"\nRestartSec=1ms\n" >"/run/systemd/system/$unit.d/zz.conf"
systemctl daemon-reload
for status in "$@"; do
	echo "$status" >/run/status
	systemctl start --no-block "$unit"
	until [ "$(systemctl show "$unit" -P ActiveState)" = failed ]; do
		[ "$(systemctl show "$unit" -P NRestarts)" = 0 ] || { printf "%s " "$status"; break; }
	done
	systemctl stop "$unit"
	systemctl reset-failed "$unit" 2>/dev/null || true
done
rm -r "/run/systemd/system/$unit.d"
systemctl daemon-reload' "$@"
}

# with_debian: Debian's etcd-server, with the drop-in for a service that variables configure.
with_debian() {
	machines=(11 12 13)
	certificates
	records
	start_machines
	step "booted: systemd $(on 11 systemctl --version | sed -n 's/^systemd \([0-9]*\).*/\1/p')"
	for n in "${machines[@]}"; do cp "$dir"/etcd-*.deb "$dir/$n/tree/srv/"; done
	every sh -c 'dpkg -i /srv/etcd-server*.deb /srv/etcd-client*.deb >/srv/dpkg.log 2>&1' || { on 11 cat /srv/dpkg.log >&2; fail "Debian's package does not install"; }
	for n in "${machines[@]}"; do
		until_ok 30 "the cluster that the package starts" on "$n" sh -c "systemctl is-active etcd && etcdctl --endpoints=http://localhost:2379 member list | grep host-$n"
	done
	exposure etcd.service "Debian's etcd.service"
	install_package
	step "Debian's etcd-server is installed and runs a cluster of one on each"
	debian_settings
	! every sh -ec "$(drop_in_commands debian); systemctl daemon-reload; systemctl restart etcd" 2>/dev/null || fail "the cluster of Debian's package was taken for ours"
	for n in "${machines[@]}"; do status_line etcd 43 "$n" "host-$n" '1. systemctl stop etcd' '2. mv /var/lib/etcd/default/member '; done
	verified etcd.service
	exposure etcd.service "(debian/etcdinit.conf)"
	advice=$(printed)
	step "refused with 43; followed: ${advice//$'\n'/; }"
	every sh -ec "$advice"
	every systemctl restart etcd || { on 11 systemctl status etcd --no-pager --full >&2; fail "etcd does not start"; }
	until_ok 60 "a healthy cluster" on 11 sh -ec "$health"
	closed_to_strangers 11 "$secrets"
	put debian
	healthy debian
	for n in "${machines[@]}"; do
		[ -z "$(on "$n" systemctl show etcd -P StatusText)" ] || fail "etcd runs, and its status still speaks of waiting"
		! on "$n" systemctl status etcd --full --no-pager | grep -q 'status=4' || fail "etcd runs, and its status shows a failure"
	done
	step "healthy: etcd $(on 11 etcd --version | sed -n 's/^etcd Version: //p')"
	# With the names in the hosts file, etcd needs no DNS either.
	hosts=$(sed -n 's/^host-record=\([^,]*\),\(.*\)/\2 \1/p' "$dir/dns.conf")
	every sh -c "echo '$hosts' >>/etc/hosts"
	reboot_without_dns
	healthy debian
	step "all rebooted without DNS: healthy, the data are there"
	records
	two_rows
	healthy debian
	heal_alone debian
	step "a lost member is back, by itself"
	one_snapshot
	step "the packaged service has saved a snapshot of Debian's etcd"
	lose_disk etcd
	step "a lost disk is refused with 42"
	shut_down
	without_tls
}

# current_machines: three machines with the package and the current etcd.
current_machines() {
	machines=(21 22 23)
	records
	start_machines
	install_etcd
	install_package
	[ "$(on 21 stat -c %U:%G:%a /var/lib/etcd)" = etcd:etcd:700 ] || fail "the .deb made no directory of etcd's"
	for unit in etcdinit.service etcdinit-snapshot.timer; do
		[ "$(on 21 systemctl is-enabled $unit)" = disabled ] || fail "the .deb enables $unit"
	done
	step "booted three more, with etcd $("$tools/etcd-3.7/etcd" --version | sed -n 's/^etcd Version: //p')"
}

# alone: a lone machine waits for the others, longer than systemd gives it. One whose messages systemd
# ignores is ended.
alone() {
	for n in 21 22; do
		on "$n" sh -ec "$(drop_in_commands config-file); systemctl daemon-reload"
		on "$n" sh -c 'mkdir -p /run/systemd/system/etcd.service.d && printf "[Service]\nTimeoutStartSec=6\n" >/run/systemd/system/etcd.service.d/zz.conf'
	done
	on 22 sh -c 'printf "NotifyAccess=none\nRestart=no\n" >>/run/systemd/system/etcd.service.d/zz.conf'
	for n in 21 22; do on "$n" sh -c 'systemctl daemon-reload; systemctl start --no-block etcd'; done
	verified etcd.service
	exposure etcd.service "(config-file/etcdinit.conf)"
	until_ok 30 "the end of a start that asks for no time" on 22 sh -c '[ "$(systemctl show etcd -P Result)" = timeout ]'
	sleep 6
	[ "$(on 21 systemctl show etcd -P ActiveState)" = activating ] || fail "systemd ended a start that asked for more time"
	on 21 systemctl show etcd -P StatusText | grep -q '^etcdinit: waiting: ' || fail "the status does not say what is waited for"
	step "alone: $(on 21 systemctl show etcd -P StatusText | cut -c 1-100)"
	every sh -c 'systemctl stop etcd 2>/dev/null; rm -rf /run/systemd/system/etcd.service.d; systemctl daemon-reload; systemctl reset-failed' || true
}

clear_machines() {
	every sh -c 'systemctl disable --now etcd etcdinit etcdinit-promote etcdinit-snapshot.timer 2>/dev/null
rm -rf /etc/systemd/system/etcd* /var/lib/etcd/* /var/lib/etcdinit/* /run/etcdinit /etc/etcd/*; systemctl daemon-reload; systemctl reset-failed' || true
	rm -rf "$dir/shared/snapshots"
	without_tls
	records
}

# upgrade: the new .deb on machines that run etcd with the old one's unit enabled.
upgrade() {
	local before
	before=$(on 21 systemctl show etcd -P MainPID)
	install_from "$dir/release"
	[ "$(on 21 systemctl show etcd -P MainPID)" = "$before" ] || fail "the upgrade restarted etcd"
	[ "$(on 21 systemctl is-enabled etcdinit)" = enabled ] || fail "the upgrade disabled etcdinit.service"
	on 21 etcdinit version | grep -qF "v$release" || fail "the upgrade brought no new version"
	on 21 systemctl restart etcd || fail "etcd does not start after the upgrade"
	healthy oneshot
}

# forms: each form of the units, through a reboot and a lost disk.
forms() {
	for form in config-file oneshot exec; do
		unit=etcd
		[ $form = config-file ] || clear_machines
		case $form in
		config-file) sh_every "$(drop_in_commands config-file); systemctl daemon-reload; systemctl enable etcd; systemctl restart etcd" ;;
		oneshot)
			unit=etcdinit
			every install -m 0644 /usr/share/etcdinit/examples/config-file/etcd.service /etc/systemd/system/etcd.service
			every install -m 0644 /usr/share/etcdinit/examples/config-file/etcd.yaml /etc/etcd/etcd.yaml
			set_up oneshot
			;;
		exec) first_cluster ;;
		esac
		put $form
		healthy $form
		verified etcd.service
		case $form in
		oneshot)
			verified etcdinit.service
			exposure etcdinit.service "(oneshot/etcdinit.service)"
			before=$(on 21 systemctl show etcd -P MainPID)
			on 21 systemctl start etcdinit || true
			sleep 12 # longer than RestartSec=
			[ "$(on 21 systemctl show etcd -P MainPID)" = "$before" ] || fail "a start of etcdinit.service beside etcd restarts etcd"
			;;
		exec) exposure etcd.service "(exec/etcd.service)" ;;
		esac
		[ "$(on 21 stat -c %U:%a /var/lib/etcd)" = etcd:700 ] || fail "$form: /var/lib/etcd is $(on 21 stat -c %U:%a /var/lib/etcd)"
		sh_on 21 'grep ^etcdinit_member /var/lib/etcdinit/etcdinit.prom'
		full_root_disk $form
		reboot_without_dns
		records
		healthy $form
		[ $form != oneshot ] || upgrade
		[ $form != exec ] || automatic_restore $form
		[ $form = config-file ] || heal_alone $form
		lose_disk $unit
		repair_is_readable
		if [ $form = config-file ]; then
			heal $form
			step "the lost member is back, by the refusal's own commands"
			heal_alone $form
			step "another lost member is back, by itself"
			disaster $form
			step "all disks are lost, and the cluster is back from a snapshot"
		fi
		case $form in
		oneshot | exec) [ "$(on 22 systemctl show $unit -P NRestarts)" = 0 ] || fail "$form: 42 was tried again" ;;
		esac
		step "$form: healthy, also with a full root disk and after a reboot without DNS, 42 for a lost disk"
	done
}

# retries: what passes by itself is tried again, and what needs a human is not.
retries() {
	clear_machines
	sh_on 21 'install -m 0644 /usr/share/etcdinit/examples/exec/etcd.service /etc/systemd/system/; systemctl daemon-reload'
	for unit in etcd.service etcdinit.service; do
		again=$(retried $unit 20 30 31 32 33 34 40 41 42 43 44 45)
		[ "$again" = "30 31 32 33 34 " ] || fail "$unit is tried again after: $again"
	done
	# The promotion needs an etcd.service that runs. Like a learner in an idle cluster, this one never gets ready.
	on 21 sh -ec 'mkdir -p /run/systemd/system/etcd.service.d
printf "[Service]\nType=notify\nTimeoutStartSec=infinity\nExecStart=\nExecStart=/bin/sleep infinity\n" >/run/systemd/system/etcd.service.d/zz.conf
systemctl daemon-reload; systemctl start --no-block etcd'
	if on 21 systemctl show etcdinit-promote -P After | grep -Fw etcd.service; then fail "the promotion waits until etcd is ready"; fi
	again=$(retried etcdinit-promote.service 20 34 42 43 44 45)
	[ "$again" = "34 " ] || fail "the promotion is tried again after: $again"
	step "30 to 34 are tried again, 20 and 40 to 45 are not"
}

# purge: the .deb is purged with its units enabled. Nothing of etcd's is lost, and nothing dangles.
purge() {
	on 21 sh -c "echo data >/var/lib/etcd/kept; systemctl enable etcdinit etcdinit-promote; systemctl enable --now etcdinit-snapshot.timer" 2>/dev/null
	on 21 sh -c "$(block $packages purge)" >"$dir/dpkg" 2>&1 || { cat "$dir/dpkg" >&2; fail "the .deb does not purge"; }
	[ "$(on 21 cat /var/lib/etcd/kept)" = data ] || fail "the purge removed data"
	on 21 getent passwd etcd >/dev/null || fail "the purge removed the user who owns the data"
	[ -z "$(on 21 sh -c 'ls -d /usr/bin/etcdinit /etc/systemd/system/etcd.service.*/etcdinit* /etc/systemd/system/timers.target.wants/etcdinit* /usr/share/doc/etcdinit /usr/share/man/man8/etcdinit* 2>/dev/null')" ] || fail "the purge left something"
	[ "$(on 21 systemctl show etcdinit-snapshot.timer -P ActiveState)" = inactive ] || fail "the purge did not stop the timer"
	step "the .deb: installed, upgraded under a running etcd, purged; the data stay"
}

# with_rpm: the .rpm, into roots of their own. A bare one has no /proc, like that of an image in the making.
with_rpm() {
	cp -r "$dir/older" "$dir/source/dist/packages"
	machine 32
	into=32
	here "$(block $manual rpm)" 2>"$dir/rpm" && ! grep -q 'scriptlet failed' "$dir/rpm" || { cat "$dir/rpm" >&2; fail "the .rpm does not install into a bare root"; }
	machine 31
	mount -t proc proc "$dir/31/tree/proc"
	into=31
	here "$(block $manual rpm)" || fail "the .rpm does not install"
	[ "$(chroot "$dir/31/tree" stat -c %U:%G:%a /var/lib/etcd)" = etcd:etcd:700 ] || fail "the .rpm's script made no user or directory"
	rpm --root "$dir/31/tree" -V --nodeps etcdinit || fail "the .rpm's files are not what it says"
	rm "$dir"/source/dist/packages/*
	cp "$dir"/release/*.rpm "$dir/source/dist/packages/"
	here "$(block $manual rpm)" || fail "the .rpm does not upgrade"
	chroot "$dir/31/tree" etcdinit version | grep -qF "v$release" || fail "the .rpm's upgrade brought no new version"
	here "$(block $packages rpm-remove)" || fail "the .rpm does not go"
	[ ! -e "$dir/31/tree/usr/bin/etcdinit" ] || fail "the .rpm left its program"
	[ -d "$dir/31/tree/var/lib/etcd" ] || fail "the .rpm removed data"
	step "the .rpm: installed with its scripts, upgraded, removed"
	echo "ci: the .rpm was installed into Debian's root; that of an RPM distribution needs its repositories, which Debian's packages do not have"
}

step "build"
lab_root "$root_archive"
mkdir "$base_root"
tar -C "$base_root" -xpf "$root_archive"
# here COMMANDS: on this machine, in a copy of the project. Its rpm has no database of packages here,
# and installs into the root of the machine $into.
mkdir "$dir/source"
cp -r Makefile LICENSE CHANGELOG.md go.mod go.sum cmd discovery internal plugins seed deploy docs "$dir/source/"
mkdir -p "$dir/source/tools/pinned"
cp -r tools/build tools/compile tools/packages tools/revision tools/version tools/genman* "$dir/source/tools/"
cp -r tools/pinned/nfpm "$dir/source/tools/pinned/"
here() {
	ran "$1"
	(
		cd "$dir/source"
		export ETCDINIT_TOOLS_DIR=$tools SOURCE_DATE_EPOCH=$epoch
		rpm() { command rpm --root "$dir/$into/tree" --nodeps "$@"; }
		eval "$1"
	)
}
epoch=$(git log -1 --format=%ct 2>/dev/null || echo 0)
# build COMMAND FOLDER: build the packages with this command, and move them to this folder.
build() {
	here "$1" >"$dir/packages.log" 2>&1 || { cat "$dir/packages.log" >&2; fail "the packages cannot be built"; }
	mv "$dir/source/dist/packages" "$dir/$2"
}
# wanted PART...: whether one of these parts is to be run.
wanted() {
	local part
	for part in "$@"; do [[ " ${ETCDINIT_TEST_ONLY:-$part} " != *" $part "* ]] || return 0; done
	return 1
}
build 'make packages VERSION=test' older
dpkg-deb -x "$dir"/older/*.deb "$dir/program"
! wanted forms old packages || build "$(block $manual build)" release
lab_download etcd-server etcd-client prometheus-node-exporter less
lab_net 11 12 13 14 15 21 22 23 24 25 26 27 28 29 41 42 43 44 45 46 47 {61..75} 80 84 85 86 {91..93}

if wanted debian; then with_debian; fi
if wanted own; then own_unit; fi
if wanted own-debian; then own_debian; fi
if wanted restricted; then restricted_units; fi
if wanted promotion; then promotion; fi
if wanted provisioning; then provisioning; fi
if wanted plugin; then plugin_units; fi
current_machines
if wanted forms; then
	alone
	forms
fi
if wanted production drill; then
	production
	if wanted production; then
		new_name
		leaked_key
		retire_new_name
	fi
	stop_writer
	patroni_logs_in
	drill
	if [ -x "$tools/seaweedfs/weed" ]; then drill_s3; else echo "ci: SeaweedFS needs micromamba, which is not here: S3 was not tested"; fi
fi
if wanted production; then production_changes; fi
if wanted s3-outage && [ -x "$tools/seaweedfs/weed" ]; then first_boot_without_s3; fi
if wanted old; then old_clusters; fi
if wanted addresses; then with_addresses; fi
if wanted retries; then retries; fi
if wanted packages; then
	purge
	with_rpm
	removal_warnings 33
	unwanted_etcd_server 27
fi
[ $exposed = 0 ] || fail "an exposure differs from the README's"
[ -z "${ETCDINIT_TEST_ONLY-}" ] || exit 0
complete $manual
complete $readme
complete $packages
echo "ci: three machines with systemd $(on 21 systemctl --version | sed -n 's/^systemd \([0-9]*\).*/\1/p'): Debian $debian's etcd from its package's own cluster, etcd 3.7 as exec, config-file and oneshot, and from the README to production"

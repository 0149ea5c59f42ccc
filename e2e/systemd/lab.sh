# lab.sh: machines for the stages systemd and hosts: real systemd as PID 1 of booted roots (systemd-nspawn), each in a
# network namespace of its own, on one bridge with a DNS server. To be sourced.
# It also contains the helpers that several scripts share. Those that run a page's commands need readme.sh.
#
# Everything has $lab in its name and is removed by lab_down: processes, mounts, namespaces,
# cgroups.
# shellcheck shell=bash

suite=e2e/$(basename "$(dirname "$0")")

# new_lab: give this shell or subshell a lab of its own.
new_lab() {
	lab=etcdinit-sd-$BASHPID
	dir=$(mktemp -d "${TMPDIR:-/var/tmp}/$lab-XXXXXX")
}
new_lab
base_root=$dir/base # the common root of new machines
debs=$dir # the downloaded packages, which later labs share
debian=12 # the release that the machines run
declare -A booted # machine → the process of its systemd-nspawn
machines=() # those that "every" speaks to
nameserver=
servers=() # other processes beside the machines
endpoint=http://192.0.2.53:8333 s3_id=lab s3_secret=secret-of-the-lab # the S3 server

fail() { echo "$suite: $*" >&2; exit 1; }
step() { echo "$suite: $(printf '%4d s' $SECONDS)  $*"; }

# lab_root FILE [PACKAGE,...]: a root of Debian $debian with systemd, as a tar archive. An existing archive is reused.
lab_root() {
	local codename
	case $debian in
	12) codename=bookworm ;;
	13) codename=trixie ;;
	*) fail "the Debian release must be 12 or 13, not $debian" ;;
	esac
	if [ -s "$1" ]; then
		[[ $(tar -xOf "$1" ./etc/debian_version) == "$debian".* ]] || fail "$1 is not a root of Debian $debian"
		return 0
	fi
	mkdir -p "$(dirname "$1")"
	mmdebstrap --quiet --variant=minbase --include="systemd,systemd-sysv,dbus,iproute2,adduser${2:+,$2}" "$codename" "$dir/root.tar" >"$dir/mmdebstrap.log" 2>&1 ||
		{ tail -n 5 "$dir/mmdebstrap.log" >&2; fail "no Debian root could be made"; }
	mv "$dir/root.tar" "$1"
}

# lab_download PACKAGE...: download packages of the machines' release, which may differ from this host's, to $debs.
lab_download() {
	local apt=(apt-get -qq -o "Dir::Etc::SourceList=$base_root/etc/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null
		-o "Dir::Etc::TrustedParts=$base_root/etc/apt/trusted.gpg.d" -o "Dir::State=$dir/apt" -o Dir::State::status=/dev/null
		-o "Dir::Cache=$dir/apt" -o Acquire::Languages=none)
	mkdir -p "$dir/apt/lists/partial"
	(cd "$debs" && "${apt[@]}" update && "${apt[@]}" download "$@") >"$dir/apt.log" 2>&1 ||
		{ cat "$dir/apt.log" >&2; fail "Debian's packages could not be fetched"; }
	rm -r "$dir/apt"
}

# lab_net N...: a switch and the namespaces of the machines 192.0.2.N and of the DNS
# server (192.0.2.53).
lab_net() {
	local n
	ip netns add "$lab-sw"
	ip -n "$lab-sw" link add name switch type bridge
	ip -n "$lab-sw" link set switch up
	for n in 53 "$@"; do
		ip netns add "$lab-$n"
		ip -n "$lab-$n" link add eth0 type veth peer name "p$n" netns "$lab-sw"
		ip -n "$lab-sw" link set "p$n" master switch up
		ip -n "$lab-$n" address add "192.0.2.$n/24" dev eth0
		ip -n "$lab-$n" link set lo up
		ip -n "$lab-$n" link set eth0 up
		ip -n "$lab-$n" route add default via 192.0.2.53
	done
}

# dns_up CONFIGURATION, dns_down: the DNS server. It may miss a softer signal while it starts.
dns_up() {
	ip netns exec "$lab-53" dnsmasq --keep-in-foreground --conf-file="$1" --user=root --pid-file --no-resolv --no-hosts --log-facility="$dir/dns.log" &
	nameserver=$!
}
dns_down() {
	[ -z "$nameserver" ] || { kill -KILL "$nameserver" 2>/dev/null || true; wait "$nameserver" 2>/dev/null || true; }
	nameserver=
}

# servers_down: end the processes in $servers.
servers_down() {
	local pid
	for pid in "${servers[@]}"; do
		kill -KILL "$pid" 2>/dev/null || true
		wait "$pid" 2>/dev/null || true
	done
	servers=()
}

# machine N: the root of a new machine 192.0.2.N over the common one.
machine() {
	mkdir -p "$dir/$1"/{upper,work,tree}
	mount -t overlay "$lab-$1" -o "lowerdir=$base_root,upperdir=$dir/$1/upper,workdir=$dir/$1/work" "$dir/$1/tree"
	echo "host-$1" >"$dir/$1/tree/etc/hostname"
	printf '127.0.0.1 localhost\n127.0.1.1 host-%s\n' "$1" >"$dir/$1/tree/etc/hosts"
	echo 'nameserver 192.0.2.53' >"$dir/$1/tree/etc/resolv.conf"
}

# boot N: start its systemd, in a cgroup of its own. All machines share the volume /var/backups/etcd.
boot() {
	mkdir -p "$dir/shared"
	(
		for tree in /sys/fs/cgroup/systemd /sys/fs/cgroup/unified /sys/fs/cgroup; do
			[ -w "$tree/cgroup.procs" ] || continue
			mkdir -p "$tree/$lab-$1"
			echo "$BASHPID" >"$tree/$lab-$1/cgroup.procs"
		done
		# A restore waits for five minutes after the boot, so the machine's uptime is that much longer than this host's.
		exec setsid unshare --time --boottime 300 \
			systemd-nspawn --quiet --register=no --keep-unit --machine="$lab-$1" -D "$dir/$1/tree" --network-namespace-path="/run/netns/$lab-$1" \
			--resolv-conf=off --timezone=off --link-journal=no --console=passive --bind="$dir/shared:/var/backups/etcd" -b
	) >>"$dir/$1/console" 2>&1 </dev/null &
	booted[$1]=$!
}

# on N COMMAND...: run a command inside a machine, in the folder with the project's packages.
# It may take $command_limit seconds.
on() {
	local machine=$1 init
	shift
	ran "${!#}"
	# Until it has become systemd, a child of systemd-nspawn may still have this host's root and network.
	init=$(pgrep -x -P "${booted[$machine]}" systemd | head -n 1) || return 75
	[ -n "$init" ] || return 75
	timeout "${command_limit:-150}" nsenter -t "$init" -m -u -i -n -p -C -r -w env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 TERM=dumb SYSTEMD_PAGER=cat SYSTEMD_COLORS=0 sh -c 'cd /srv/etcdinit 2>/dev/null; exec "$@"' sh "$@"
}

# every COMMAND...: the same on all machines, at once.
every() {
	local n status=0 running=()
	for n in "${machines[@]}"; do on "$n" "$@" & running+=($!); done
	for n in "${running[@]}"; do wait "$n" || status=$?; done
	return $status
}

# until_ok SECONDS WHAT COMMAND...: wait for a command to succeed.
until_ok() {
	local end=$((SECONDS + $1)) what=$2
	shift 2
	until "$@" >"$dir/last" 2>&1; do
		[ $SECONDS -lt $end ] || { cat "$dir/last" >&2; fail "$what: not within the time"; }
		sleep 0.5
	done
}

# sh_on N COMMANDS: run commands on a machine. Their output is in $dir/last, and is shown if they fail.
sh_on() { on "$1" sh -ec "$2" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "machine $1: this fails: $2"; }; }

# sh_every COMMANDS: the same on all machines at once.
sh_every() { every sh -ec "$1" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "this fails: $1"; }; }

# refused N COMMANDS: paste a block, without set -e. It must report that a check has failed.
refused() {
	! on "$1" bash -c "$2" >"$dir/last" 2>&1 || fail "machine $1: this is not refused: $2"
	saw FAILED
}

# refused_everywhere COMMANDS: the same on all machines.
refused_everywhere() {
	local n
	for n in "${machines[@]}"; do refused "$n" "$1"; done
}

# saw TEXT: the last commands have printed it.
saw() { grep -qF -- "$1" "$dir/last" || { cat "$dir/last" >&2; fail "the output lacks: $1"; }; }

# must N BLOCK [PAGE]: the manual's commands on one machine.
must() { on "$1" sh -ec "$(block "${3-docs/install-systemd.md}" "$2")" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "$2: the commands fail"; }; }

# boot_and_wait N...: boot these machines, and wait until each has finished its startup.
boot_and_wait() {
	local n
	for n in "$@"; do boot "$n"; done
	for n in "$@"; do until_ok 90 "the boot of machine $n" on "$n" systemctl is-system-running; done
}

# reboot_all: all machines at once.
reboot_all() {
	local n
	every systemctl reboot 2>/dev/null || true
	for n in "${machines[@]}"; do wait "${booted[$n]}" || true; boot "$n"; done
}

# shut_down: an orderly shutdown of all machines.
shut_down() {
	local n
	every systemctl poweroff 2>/dev/null || true
	for n in "${machines[@]}"; do wait "${booted[$n]}" || true; unset "booted[$n]"; done
}

# power_off N...: cut the power of these machines.
power_off() {
	local n
	for n in "$@"; do
		pkill -KILL -P "${booted[$n]}" || true
		wait "${booted[$n]}" || true
		unset "booted[$n]"
	done
}

# install_package: etcdinit's .deb, by the manual's command.
install_package() { every sh -c "$(block docs/install-systemd.md deb)" >"$dir/dpkg" 2>&1 || { cat "$dir/dpkg" >&2; fail "the .deb does not install"; }; }

# answers URL [OPTION...]: the URL responds to a request from a member's address. The peer port would refuse
# the members' certificate from any other address.
answers() { ip netns exec "$lab-${machines[-1]}" curl -fsk --noproxy '*' --http1.1 --max-time 20 -o /dev/null "$@"; }

# opens N PORT/PATH NAME: the machine answers a request with NAME.crt and NAME.key.
opens() { answers "https://192.0.2.$1:$2" --cert "$3.crt" --key "$3.key"; }

# closed_to_strangers N FOLDER: the machine's etcd answers only requests with the certificate in this folder, and
# only root and etcd can read its keys.
closed_to_strangers() {
	local url
	opens "$1" 2379/version "$2/tls" || fail "machine $1 refuses the cluster's certificate"
	for url in {http,https}"://192.0.2.$1:"{2379/version,2380/members}; do
		! answers "$url" || fail "$url answers without a certificate"
	done
	[ "$(on "$1" stat -c %U:%G:%a /etc/etcd/tls/{tls,jwt}.key | uniq)" = root:etcd:640 ] || fail "a key on machine $1 has another owner or mode"
}

# snapshots: the names of the files on the shared volume.
snapshots() { ls -A "$dir/shared/snapshots"; }

# save_by_service N: run the packaged service once.
save_by_service() { on "$1" systemctl start etcdinit-snapshot || { on "$1" journalctl -u etcdinit-snapshot -n 30 >&2; fail "the snapshot service fails"; }; }

# promotion_done N: the promotion has run to its end since etcd's last start, with status 0.
promotion_done() {
	on "$1" sh -ec 'show() { systemctl show "$1" -P "$2"; }
		[ "$(show etcdinit-promote ExecMainExitTimestampMonotonic)" -gt "$(show etcd ExecMainStartTimestampMonotonic)" ]
		[ "$(show etcdinit-promote ExecMainStatus)" = 0 ]'
}

# s3_request ARGUMENT...: curl with the keys of the lab's S3 server.
s3_request() { ip netns exec "$lab-53" curl -fsS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u $s3_id:$s3_secret "$@"; }

# s3_up: start the S3 server, with the bucket "backups".
s3_up() {
	ip netns exec "$lab-53" env AWS_ACCESS_KEY_ID=$s3_id AWS_SECRET_ACCESS_KEY=$s3_secret \
		tools/pinned/seaweedfs/serve "$dir/s3" 192.0.2.53 8333 >"$dir/s3.log" 2>&1 &
	servers+=($!)
	until_ok 90 "the bucket" s3_request -X PUT $endpoint/backups
}

# install_node_exporter: Debian's package, which lab_download has fetched, on all machines.
install_node_exporter() {
	local n
	for n in "${machines[@]}"; do cp "$debs"/prometheus-node-exporter_*.deb "$dir/$n/tree/srv/"; done
	every sh -c 'dpkg -i /srv/prometheus-node-exporter_*.deb' >"$dir/dpkg" 2>&1 || { cat "$dir/dpkg" >&2; fail "node_exporter does not install"; }
}

# scrape_settings BLOCK: one of the manual's configurations for Prometheus.
scrape_settings() { sed -n "/<!-- run: $1 -->/,/^ *\`\`\`\$/s/^   //p" docs/install-systemd.md | sed '1,2d; $d'; }

# start_prometheus <SETTINGS: Prometheus with the project's rules, on the first machine.
start_prometheus() {
	local root=$dir/${machines[0]}/tree
	install -D -t "$root/srv/prometheus" deploy/monitoring/etcdinit.rules.yaml
	cp "$(command -v prometheus)" "$(command -v promtool)" "$root/usr/bin/"
	{
		echo 'global: {scrape_interval: 3s, evaluation_interval: 3s}'
		cat
	} >"$root/srv/prometheus/prometheus.yml"
	on "${machines[0]}" systemd-run --quiet --unit=prometheus --working-directory=/srv/prometheus prometheus \
		--config.file=prometheus.yml --storage.tsdb.path=data --web.listen-address=127.0.0.1:9090
}

# stop_monitoring: end Prometheus and the node_exporters.
stop_monitoring() {
	on "${machines[0]}" systemctl stop prometheus
	every systemctl disable --quiet --now prometheus-node-exporter
}

# gives QUERY VALUE: Prometheus answers with this value.
gives() { on "${machines[0]}" promtool query instant http://127.0.0.1:9090 "$1" | tee /dev/stderr | grep -F "=> $2 @"; }

# no_alerts: no alert is pending or firing.
no_alerts() {
	local alerts
	alerts=$(on "${machines[0]}" promtool query instant http://127.0.0.1:9090 ALERTS) || return
	echo "$alerts"
	[ -z "$alerts" ]
}

# all_scraped: the manual's check of the metrics passes.
all_scraped() { on "${machines[0]}" sh -c "$(block docs/install-systemd.md scraped)"; }

# lab_down: end what was started.
lab_down() {
	local n
	dns_down
	servers_down
	for n in "${!booted[@]}"; do
		kill -KILL $(pgrep -P "${booted[$n]}") 2>/dev/null || true # its PID 1: the kernel ends the rest
		kill -KILL "${booted[$n]}" 2>/dev/null || true
		wait "${booted[$n]}" 2>/dev/null || true
	done
	awk -v dir="$dir/" 'index($2, dir) == 1 { print $2 }' /proc/mounts | sort -r | xargs -r umount -l
	for n in $(ip netns list | awk -v lab="$lab-" 'index($1, lab) == 1 { print $1 }'); do ip netns delete "$n"; done
	for _ in 1 2 3 4 5; do
		find /sys/fs/cgroup -depth -type d -path "*/$lab-*" -exec rmdir {} \; 2>/dev/null || true
		[ -n "$(find /sys/fs/cgroup -maxdepth 2 -name "$lab-*" 2>/dev/null)" ] || break
		sleep 0.3
	done
}

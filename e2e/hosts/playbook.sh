# playbook.sh: deploy/hosts/playbook.yaml with the real ansible-playbook, over ssh and sudo, beside a writer. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh and lab.sh share their variables

settings=/etc/etcd/etcdinit.env
drop_ins=/etc/systemd/system/etcd.service.d
released_packages=$dir/released-packages
ansible_dir= # the directory of the ansible-playbook to use
overrides=() # the options that adapt the page's command to the current cluster
secret='two "quoted" words, '\''more'\'' $HOME \ #secret-marker'

# build_released_packages: the packages of the latest release, unless they exist.
build_released_packages() {
	local commit
	[ ! -d "$released_packages" ] || return 0
	commit=$(cat internal/testkit/release/commit)
	mkdir "$dir/release"
	git archive "$commit" | tar -x -C "$dir/release" || fail "this checkout lacks the release $commit (git fetch --unshallow fetches it)"
	ETCDINIT_TOOLS_DIR=$tools REVISION=$commit "$dir/release/tools/packages" "$released_packages" >"$dir/last" 2>&1 ||
		{ cat "$dir/last" >&2; fail "the packages of the release cannot be built"; }
}

# use_packages DIR: the result of "make packages" in the reader's clone.
use_packages() { ln -sfn "$1" "$dir/clone/dist/packages"; }

# workstation GROUP: a clone with the released packages, and an inventory whose user can use sudo on the machines.
workstation() {
	local n
	build_released_packages
	rm -rf "$dir/clone"
	mkdir -p "$dir/clone"/{dist,group_vars}
	cp -r --parents deploy/hosts "$dir/clone/"
	use_packages "$released_packages"
	ssh-keygen -q -t ed25519 -N '' -f "$dir/clone/key"
	echo "[$1]" >"$dir/clone/inventory"
	for n in "${machines[@]}"; do
		echo "host-$n ansible_host=192.0.2.$n" >>"$dir/clone/inventory"
		echo "192.0.2.$n $(cat "$dir/$n/tree/etc/ssh/ssh_host_ed25519_key.pub")" >>"$dir/clone/known_hosts"
	done
	cat >"$dir/clone/ansible.cfg" <<-END
		[defaults]
		remote_user = admin
		private_key_file = $dir/clone/key
		timeout = 60
		interpreter_python = /usr/bin/python3
		[ssh_connection]
		pipelining = true
		ssh_args = -F /dev/null -o IdentityAgent=none -o UserKnownHostsFile=$dir/clone/known_hosts -o ControlMaster=auto -o ControlPersist=20s
	END
	# pam_loginuid fails in a container that a logged-in user has started.
	sh_every "useradd -m admin; echo 'admin ALL=NOPASSWD: ALL' >/etc/sudoers.d/admin; sed -i /pam_loginuid/d /etc/pam.d/sshd
		mkdir -m 0755 /home/admin/.ssh; echo '$(cat "$dir/clone/key.pub")' >/home/admin/.ssh/authorized_keys"
}

# play [OPTION...]: the page's command, with more options. Its output is in $dir/last.
play() {
	local command
	command=$(commands playbook)
	ran "$command"
	timeout 900 ip netns exec "$lab-53" env -i -C "$dir/clone" PATH="$ansible_dir:/usr/bin:/bin" LC_ALL=C.UTF-8 HOME="$dir/clone" \
		sh -c "$command"' "$@"' sh "${overrides[@]}" "$@" </dev/null >"$dir/last" 2>&1
}
play_fail() { cat "$dir/last" >&2; fail "$kind: the playbook $*"; }

# starts: the ID of etcd's current start, for each machine.
starts() {
	local n
	for n in "${machines[@]}"; do echo "$n $(on "$n" systemctl show etcd -P InvocationID)"; done
}

# plays STATUS 'N...' [OPTION...]: the playbook "passes" or "fails", restarts exactly these machines, and prints no secret.
plays() {
	local before restarted status=passes
	before=$(starts)
	play "${@:3}" || status=fails
	[ $status = "$1" ] || play_fail $status
	restarted=$(comm -13 <(echo "$before") <(starts) | cut -d ' ' -f 1 | xargs)
	[ "$restarted" = "$2" ] || play_fail "has restarted [$restarted], not [$2]"
	! grep -e secret-marker -e "$s3_secret" "$dir/last" || fail "$kind: the playbook prints a secret"
}

# refuses CAUSE [OPTION...]: the playbook fails with this cause, and restarts nothing. A failure also quotes its script.
refuses() {
	plays fails '' "${@:2}"
	grep -qE "\"(stderr|stdout|msg)\": \"([^\"]|\\\\\")*$1" "$dir/last" || play_fail "does not report: $1"
}

# host_files: the files that the playbook may change, with the times of their last changes.
host_files() {
	local n
	for n in "${machines[@]}"; do
		on "$n" find /etc/etcd /etc/systemd/system /usr/bin/etcdinit /var/cache/etcdinit.deb -printf '%p %C@\n' 2>&1 | sort || true
	done
}

# previews [OPTION...]: --check passes, and changes no file.
previews() {
	local before
	before=$(host_files)
	plays passes '' --check --diff "$@"
	diff <(echo "$before") <(host_files) || play_fail "changes files with --check"
}

# is_idle: a run reports no change, and makes none.
is_idle() {
	local before
	before=$(host_files)
	plays passes ''
	[ "$(grep -c ' changed=0 ' "$dir/last")" = 3 ] || play_fail "reports a change in a second run"
	diff <(echo "$before") <(host_files) || play_fail "changes files in a second run"
}

# writer_ctl ARGUMENT...: etcdctl as a client outside the machines, which knows all members.
writer_ctl() {
	ip netns exec "$lab-53" env -i "$tools/etcd-3.6/etcdctl" --endpoints "$(printf 'https://192.0.2.%s:2379\n' "${machines[@]}" | paste -sd ,)" \
		--cacert "$dir/ca.pem" --cert "$dir/clone/member.pem" --key "$dir/clone/member-key.pem" "$@"
}

# start_writer: write keys until stop_writer, and record those that etcd has acknowledged.
start_writer() {
	cp "$dir/${machines[0]}/tree${tls[3]}" "$dir/${machines[0]}/tree${tls[5]}" "$dir/clone/"
	: >"$dir/acknowledged"
	(
		trap - EXIT
		for ((i = 0; ; i++)); do
			! writer_ctl put "written/$i" x >/dev/null 2>&1 || echo "written/$i" >>"$dir/acknowledged"
			sleep 0.5
		done
	) &
	servers+=($!)
}

# stop_writer: every member has every acknowledged key.
stop_writer() {
	local n lost
	kill "${servers[-1]}"
	wait "${servers[-1]}" || true
	unset 'servers[-1]'
	[ "$(wc -l <"$dir/acknowledged")" -ge 20 ] || fail "the writer has hardly written"
	for n in "${machines[@]}"; do
		lost=$(comm -23 <(sort "$dir/acknowledged") <(ctl "$n" get --prefix --keys-only written/ | sort))
		[ -z "$lost" ] || fail "machine $n has lost these writes: $lost"
	done
	step "$kind: all $(wc -l <"$dir/acknowledged") acknowledged writes are on every member"
}

# etcd_time N EVENT: a monotonic timestamp of etcd.service. All machines share that clock.
etcd_time() { on "$1" systemctl show etcd -P "$2TimestampMonotonic"; }

# newest_snapshot_time: the time of the newest snapshot, in seconds.
newest_snapshot_time() {
	date +%s -d "$(on "${machines[0]}" etcdinit snapshot list -o json 2>/dev/null | grep -oP '"time": *"\K[^"]+' | sort | tail -n 1)"
}

# first_run: the playbook adopts all members, one after another, and after a snapshot.
first_run() {
	local n previous='' begun=$EPOCHSECONDS stopped saved
	plays passes "${machines[*]}" -vvv --diff
	sed '/TASK \[Restart etcd\]/q' "$dir/last" | grep -A 3 failsafe_mode | grep Pausing >/dev/null || play_fail "does not warn about Patroni before the first restart"
	stopped=$(date +%s -d "$(on "${machines[0]}" systemctl show etcd -P ActiveExitTimestamp)")
	saved=$(newest_snapshot_time)
	((begun <= saved && saved < stopped)) || fail "no snapshot was saved before the first restart"
	for n in "${machines[@]}"; do
		[ -z "$previous" ] || (($(etcd_time "$previous" ActiveEnter) < $(etcd_time "$n" ActiveExit))) || fail "two members were down at once"
		previous=$n
		three_voters "$n" >/dev/null || fail "machine $n is not healthy after the playbook"
		forecast "$n"
		answers "http://192.0.2.$n:2381/metrics" || fail "the metrics port of machine $n is closed"
		sh_on "$n" "systemctl is-active etcdinit-snapshot.timer; systemctl is-enabled etcdinit-defrag.timer; test -s /var/lib/etcdinit/snapshot.prom
			test -z \"\$(find /etc/etcd ! -user root)\"; test \$(stat -c %G:%a $settings) = etcd:640"
	done
	is_idle
	step "$kind: adopted by one command, and a second run changes nothing"
}

# upgrade: the run with a newer package stops at a member that does not start. The next run restarts only the remaining member.
upgrade() {
	local broken=${machines[1]}
	use_packages "$packages"
	previews
	saw "etcd would restart on host-${machines[2]}"
	sh_on "$broken" "printf '[Service]\nExecStartPre=/bin/false\n' >$drop_ins/broken.conf"
	plays fails "${machines[0]} $broken"
	saw '"stderr": "Job for etcd.service failed'
	sh_on "$broken" "rm $drop_ins/broken.conf; systemctl daemon-reload; systemctl restart etcd"
	healthy
	plays passes "${machines[2]}"
	sh_every "etcdinit version | grep -F $(tools/version)"
	step "$kind: upgraded from the release, after a member that failed to restart"
}

# unreachable_host: one host without ssh stops the run on all of them.
unreachable_host() {
	sh_on "${machines[2]}" 'systemctl stop ssh; mv /home/admin/.ssh /home/admin/away'
	plays fails '' --ssh-extra-args '-S none'
	saw UNREACHABLE
	sh_on "${machines[2]}" 'mv /home/admin/away /home/admin/.ssh; systemctl start ssh'
}

# refused_while N CHANGE UNDO CAUSE: the playbook is refused after a change on one machine.
refused_while() {
	sh_on "$1" "$2"
	refuses "$4"
	sh_on "$1" "$3"
}

# host_refusals: these faults of the last host are found before the package is installed on any.
host_refusals() {
	local n=${machines[2]} reload='systemctl daemon-reload' etcd=/usr/local/bin/etcd
	refuses 'A variable is missing or invalid' -e etcdinit_kind=kubeadm
	refuses 'Found 0 files named' -e etcdinit_packages=/nonexistent
	refuses 'ExecStart= of etcd.service is not /usr/bin/etcd' -e etcdinit_kind=debian
	refuses 'The location is not shared: /var/backups is not on a mounted volume' -e etcdinit_location=/var/backups/snapshots
	refuses 'Port 22 is in use' -e etcdinit_metrics_url=http://0.0.0.0:22
	unreachable_host
	sh_on "$n" "mkdir $drop_ins"
	refused_while "$n" "printf '[Service]\nExecStart=\nExecStart=/usr/local/bin/etcd --log-level=secret-marker\n' >$drop_ins/a.conf; $reload" \
		"sed 's/ --log.*//' $drop_ins/a.conf >$drop_ins/override.conf; rm $drop_ins/a.conf; $reload" 'ExecStart= of etcd.service is not /usr/local/bin/etcd'
	refused_while "$n" : "rm $drop_ins/override.conf; $reload" 'override.conf would override the drop-in'
	refused_while "$n" "printf '[Service]\nUser=admin\n' >$drop_ins/user.conf; $reload" "rm $drop_ins/user.conf; $reload" 'etcd runs as admin'
	refused_while "$n" "mv $etcd $etcd.real; printf '#!/bin/sh\n$etcd.real\nexit\n' >$etcd; chmod 0755 $etcd
		printf '[Service]\nNotifyAccess=all\n' >$drop_ins/notify.conf; $reload; systemctl restart etcd" \
		"systemctl stop etcd; mv $etcd.real $etcd; rm $drop_ins/notify.conf; $reload; systemctl start etcd" 'has no open database'
	refused_while "$n" "printf '[Service]\nEnvironment=TOKEN=secret-marker\n' >$drop_ins/etcdinit.conf" "rm -r $drop_ins" 'has your own lines \(2\)'
	refused_while "$n" 'install -o etcd -g admin -m 0640 /dev/null /etc/etcd/client.key' 'rm /etc/etcd/client.key' 'lock out their users: /etc/etcd/client.key'
	refused_while "$n" 'install -o etcd -m 0600 /dev/null /etc/etcd/0.wal' 'rm /etc/etcd/0.wal' 'lock out their users: /etc/etcd/0.wal'
	refused_while "$n" "echo SNAPSHOT_LOCATION=s3://other/etcd >$settings" "rm $settings" 'has another SNAPSHOT_LOCATION'
	refused_while "$n" 'systemctl stop etcd' 'systemctl start etcd' 'The cluster is not healthy: etcd.service is not running'
	every test ! -e /usr/bin/etcdinit || fail "a refused run has installed the package"
}

# cluster_refusals: these faults need etcdinit to be found.
cluster_refusals() {
	local n=${machines[2]} learner
	refuses 'must include each of the 3 members' --limit "!host-$n"
	learner=$(until_ok 60 "a learner" ctl "$n" member add extra --learner --peer-urls https://192.0.2.53:2380; awk '/^Member/ { print $2 }' "$dir/last")
	refuses 'found a problem with 1 of 4 members'
	until_ok 60 "the removal of the learner" ctl "$n" member remove "$learner"
	refused_while "$n" 'mount -t tmpfs private /var/backups/etcd' 'umount /var/backups/etcd' 'The location is not shared: this host does not see'
	sh_every "test ! -e $drop_ins/etcdinit.conf; ! grep . $settings"
}

# Autobase's hosts take the page's command unchanged.
with_playbook_autobase() {
	ansible_dir=$tools/ansible overrides=()
	autobase_cluster 61 62 63
	workstation etcd_cluster
	start_writer
	previews
	host_refusals
	cluster_refusals
	step "$kind: each fault is refused before any restart"
	install_node_exporter
	first_run
	sh_every 'grep etcdinit_running /var/lib/prometheus/node-exporter/etcdinit.prom; systemctl stop prometheus-node-exporter'
	upgrade

	# Autobase's playbook restores its own files and their owner. An extra setting of etcd goes into etcdinit.env.
	sh_every "! grep METRICS /etc/etcd/etcd.conf /etc/systemd/system/etcd.service || exit; chown -R etcd /etc/etcd"
	sh_on 62 "echo ETCD_AUTO_COMPACTION_RETENTION=2 >>$settings; echo ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381 >>$settings"
	plays passes 62
	sh_every 'test -z "$(find /etc/etcd ! -user root)"'
	save with-a-setting-of-etcd
	stop_writer
}

# kubespray's hosts save to S3, with secrets in the inventory and in their own settings.
with_playbook_kubespray() {
	ansible_dir=$tools/ansible overrides=(-e etcdinit_kind=kubespray -e etcdinit_location=s3://backups/playbook)
	kubespray_cluster 71 72 73
	workstation etcd
	[ ${#servers[@]} != 0 ] || s3_up
	cat >"$dir/clone/group_vars/etcd.yaml" <<-END
		etcdinit_settings:
		  AWS_ENDPOINT_URL: $endpoint
		  AWS_ACCESS_KEY_ID: $s3_id
		  AWS_SECRET_ACCESS_KEY: $s3_secret
		  PLUGIN_TOKEN: '${secret//\'/\'\'}'
	END
	sh_on 71 'echo ETCDINIT_IF_RUNNING=join >>/etc/etcd.env'
	sh_on 72 "mkdir /etc/etcd; printf 'OLD_TOKEN=secret-marker\n ETCDINIT_IF_RUNNING=join' >$settings"
	sh_on 73 "mkdir -p $drop_ins; printf '[Service]\nEnvironment=ETCDINIT_IF_RUNNING=join\n' >$drop_ins/own.conf; systemctl daemon-reload"
	start_writer
	previews -vvv
	first_run
	[ "$(on 71 systemd-run --quiet --pipe -p EnvironmentFile=$settings printenv PLUGIN_TOKEN)" = "$secret" ] || fail "systemd reads another value than was set"
	sh_on 72 "grep -x OLD_TOKEN=secret-marker $settings; test \"\$(grep IF_RUNNING $settings)\" = ' ETCDINIT_IF_RUNNING=join'"
	sh_every 'grep -qzx ETCDINIT_IF_RUNNING=join "/proc/$(systemctl show etcd -P MainPID)/environ"'
	rm "$dir/clone/group_vars/etcd.yaml" # A run without the keys must not remove them.
	upgrade
	stop_writer
}

# Debian's hosts use the distribution's Ansible, a data volume and another mount point. One was adopted by hand, and one has a metrics flag.
with_playbook_debian() {
	local n
	ansible_dir=$(dirname "$(command -v ansible-playbook)") overrides=(-e etcdinit_kind=debian -e 'etcdinit_location="/mnt/shared volume/etcd"')
	debian_cluster 81 82 83
	workstation etcd
	sh_every "mount --mkdir --bind /var/backups/etcd '/mnt/shared volume'; mount --bind /var/lib/etcd /var/lib/etcd"
	sh_on 83 "sed -i 's|site-1|& --listen-metrics-urls http://0.0.0.0:2381|' /etc/default/etcd; systemctl restart etcd"
	cp "$released_packages"/*.deb "$dir/82/tree/srv/etcdinit.deb"
	sh_on 82 "dpkg -i /srv/etcdinit.deb; $(commands file); $(commands settings); KIND=debian; $(commands prefix)"
	start_writer
	previews
	unreachable_host
	sh_on 81 "mkdir -p $drop_ins; printf '[Service]\nEnvironment=GODEBUG=x509sha1=1\n' >$drop_ins/go.conf; systemctl daemon-reload; systemctl restart etcd"
	refuses x509sha1
	sh_on 81 "rm $drop_ins/go.conf; printf '[Service]\nEnvironment=ETCDINIT_REQUIRE_MARK=.etcd-volume\n' >$drop_ins/own.conf
		systemctl daemon-reload; systemctl restart etcd"
	sh_on 83 "touch /var/lib/etcd/.etcd-volume-83; echo ETCDINIT_REQUIRE_MARK=.etcd-volume-83 >/etc/default/etcd-marker
		mkdir -p $drop_ins; printf '[Service]\nEnvironmentFile=/etc/default/etcd-*\n' >$drop_ins/own.conf; systemctl daemon-reload"
	first_run
	for n in 81 82; do sh_on $n "test -e /var/lib/etcd/.etcd-volume; grep -x ETCDINIT_REQUIRE_MARK=.etcd-volume $settings"; done
	sh_on 83 'grep -qzx ETCDINIT_REQUIRE_MARK=.etcd-volume-83 "/proc/$(systemctl show etcd -P MainPID)/environ"'
	upgrade
	save by-the-service
	stop_writer
}

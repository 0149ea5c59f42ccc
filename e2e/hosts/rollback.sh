# rollback.sh: runs of deploy/hosts/playbook.yaml that fail on an adopted cluster. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh and lab.sh share their variables

# This lacks a unit. etcd starts with it, but a replacement would not.
wrong_for_recovery='{etcdinit_settings: {ETCDINIT_REPLACE_AFTER: "300"}}'

# host_contents: the owners, modes and checksums of the machines' settings.
host_contents() {
	local n
	for n in "${machines[@]}"; do
		on "$n" find /etc/etcd /etc/systemd/system -type f ! -name 'etcd.yaml.*' -printf '%u:%g %m ' -exec sha256sum {} \; | sort
	done
}
has_contents() { diff <(echo "$1") <(host_contents); }

# rolls_back 'N...' TEXT OPTION...: the run restarts only these machines, fails with this text, and leaves all settings as they were.
rolls_back() {
	local before
	before=$(host_contents)
	plays fails "$1" "${@:3}"
	saw "$2"
	has_contents "$before" || play_fail "has left changed files"
}

# wrong_settings: each of the run's tests finds one, and all members then survive a reboot.
wrong_settings() {
	local first=${machines[0]}
	rolls_back '' recipient -e '{etcdinit_settings: {ETCDINIT_AGE_RECIPIENT: age1short}}'
	rolls_back '' 'The snapshot service has failed' -e '{etcdinit_settings: {ETCDINIT_LOG_FORMAT: text}}'
	rolls_back "$first" 'etcd has restarted with them' -e '{etcdinit_settings: {ETCD_QUOTA_BACKEND_BYTES: 8GB}}'
	rolls_back "$first" 'if this disk is lost: stop (20)' -e "$wrong_for_recovery"
	plays passes "$first" # That member still ran with the wrong setting.
	sh_every 'systemctl enable etcd'
	reboot_all
	healthy
	sh_every 'systemctl start etcdinit-snapshot'
	step "$kind: a wrong setting reaches at most one member, and does not stay there"
}

# at_next_start N COMMAND...: in the background, run the command while the next start of etcd on this machine is held.
# etcd is already serving then. Each start adds a line to $dir/shared/starts.
at_next_start() {
	rm -f "$dir"/shared/{starts,go}
	cat >"$dir/$1/tree$drop_ins/hold.conf" <<-'END'
		[Service]
		ExecStartPost=+/bin/sh -c 'echo >>/var/backups/etcd/starts; until test -e /var/backups/etcd/go; do sleep 0.2; done'
	END
	(
		trap - EXIT
		until [ -e "$dir/shared/starts" ]; do sleep 0.2; done
		"${@:2}"
		touch "$dir/shared/go"
	) &
	servers+=($!)
}

# started_once N: end at_next_start, which must have seen no second start.
started_once() {
	wait "${servers[-1]}"
	unset 'servers[-1]'
	[ "$(wc -l <"$dir/shared/starts")" = 1 ] || fail "$kind: the rollback has restarted a healthy member"
	sh_on "$1" "rm $drop_ins/hold.conf; systemctl daemon-reload"
}

# second_member_dies: the first member's health check fails because the last one is down. Its restart would cost the quorum.
second_member_dies() {
	local first=${machines[0]} last=${machines[2]}
	at_next_start "$first" on "$last" systemctl stop etcd
	rolls_back "$first" 'etcd keeps running' -e '{etcdinit_settings: {ETCDINIT_KEEP: 72}}'
	started_once "$first"
	sh_on "$last" '! systemctl is-active etcd || exit; systemctl start etcd'
	healthy
	plays passes "$first"
	step "$kind: beside a dead member, the rollback does not restart a healthy one"
}

# unreachable_member_is_restarted: the member runs with the new setting, but no client can reach it.
unreachable_member_is_restarted() {
	local first=${machines[0]}
	echo "etcdinit_settings: {ETCD_ADVERTISE_CLIENT_URLS: 'https://192.0.2.$first:2399'}" >"$dir/clone/host_vars/host-$first.yaml"
	rolls_back "$first" 'etcd has restarted with them'
	rm "$dir/clone/host_vars/host-$first.yaml"
	healthy
	step "$kind: the rollback restarts a running member that is the only unhealthy one"
}

# signal_workstation SIGNAL PATTERN: send the signal to the workstation's processes whose names match.
signal_workstation() {
	local pid
	for pid in $(ip netns pids "$lab-53"); do
		! grep -sqxE "$2" "/proc/$pid/comm" || kill "-$1" "$pid" 2>/dev/null || true
	done
}

# interrupt: press Ctrl-C, and start a second run while the first one's update continues on the host.
interrupt() {
	signal_workstation INT 'ansible-playboo|ssh'
	until [ -e "$dir/shared/second-run" ]; do sleep 0.2; done
}

# cut_connections N: end the machine's ssh sessions.
cut_connections() { pkill -KILL --ns "$(pgrep -x -P "${booted[$1]}" systemd)" --nslist pid -f '^sshd: admin'; }

# lost_controller: after Ctrl-C, the host rolls itself back. After a lost connection, the run goes on to no other member.
lost_controller() {
	local before first=${machines[0]}
	before=$(host_contents)
	at_next_start "$first" interrupt
	plays fails "$first" -e "$wrong_for_recovery"
	refuses 'Another run is still updating this member' -e "$wrong_for_recovery"
	touch "$dir/shared/second-run"
	until_ok 180 "the rollback after Ctrl-C" on "$first" sh -c 'journalctl -t etcdinit-update | grep "stop (20)"'
	started_once "$first"
	has_contents "$before" || fail "$kind: a wrong setting remains after Ctrl-C"

	at_next_start "$first" cut_connections "$first"
	plays fails "$first" -e '{etcdinit_settings: {ETCDINIT_KEEP: 72}}'
	saw UNREACHABLE
	on "$first" flock /run/etcdinit-update.lock true
	started_once "$first"
	step "$kind: Ctrl-C and a lost connection stop the run, and leave no untested setting"
}

# promotion.sh: the promotion service follows each start of etcd, and never causes one. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh sets and reads the variables

promotion_host=47

# promotion_machine: boot a machine with the settings of a single-member cluster, and enable the promotion.
promotion_machine() {
	local root=$dir/$promotion_host/tree
	start_machines
	install_etcd
	install_package
	install -m 0644 deploy/systemd/config-file/etcd.service "$root/etc/systemd/system/"
	cat >"$root/etc/etcd/etcd.yaml" <<-END
		name: single
		data-dir: /var/lib/etcd/default
		initial-cluster: single=http://127.0.0.1:2380
		initial-advertise-peer-urls: http://127.0.0.1:2380
		listen-peer-urls: http://127.0.0.1:2380
		advertise-client-urls: http://127.0.0.1:2379
		listen-client-urls: http://127.0.0.1:2379
	END
	echo ETCDINIT_SIZE=1 >"$root$settings"
	sh_on $promotion_host 'systemctl enable etcdinit-promote'
}

# promotion_drop_in UNIT LINE...: replace this test's [Service] settings for the unit.
promotion_drop_in() {
	printf '%s\n' '[Service]' "${@:2}" | install -D -m 0644 /dev/stdin "$dir/$promotion_host/tree/etc/systemd/system/$1.service.d/zz.conf"
	on $promotion_host systemctl daemon-reload
}

# promotion_property_is UNIT PROPERTY VALUE
promotion_property_is() { on $promotion_host systemctl show "$1" -P "$2" | tee /dev/stderr | grep -qx "$3"; }

promotion_has_no_jobs() { on $promotion_host sh -c '! systemctl list-jobs --no-legend | grep etcd'; }

# promotion_crash_etcd: kill etcd, and wait until systemd has noticed.
promotion_crash_etcd() {
	local pid
	pid=$(on $promotion_host systemctl show etcd -P MainPID)
	[ "$pid" != 0 ] || fail "etcd is not running"
	until_ok 60 "the crash of etcd" on $promotion_host sh -c "kill -KILL $pid; test \$(systemctl show etcd -P MainPID) != $pid"
}

# promotion_follows EVENT: etcd runs again, and a promotion succeeds after that start.
promotion_follows() {
	until_ok 60 "etcd after $1" promotion_property_is etcd SubState running
	until_ok 60 "the promotion after $1" promotion_done $promotion_host
}

# promotion_keeps_restart_delay SETUP: after a crash, systemd waits for RestartSec=.
promotion_keeps_restart_delay() {
	promotion_drop_in etcd Restart=on-failure RestartSec=1h
	sh_on $promotion_host 'systemctl restart etcd'
	promotion_follows "a restart"
	promotion_crash_etcd
	sleep 3 # A cancelled delay restarts etcd at once.
	promotion_property_is etcd SubState auto-restart 2>"$dir/last" || fail "$1: etcd did not wait for RestartSec=; its state is $(cat "$dir/last")"
	sh_on $promotion_host 'systemctl stop etcd'
	until_ok 30 "the end of all jobs after a stop" promotion_has_no_jobs

	promotion_drop_in etcd Restart=on-failure RestartSec=1s
	sh_on $promotion_host 'systemctl reset-failed; systemctl start etcd'
	promotion_follows "a start"
	promotion_crash_etcd
	promotion_follows "a crash"
	step "promotion, $1: etcd keeps its RestartSec=, and the promotion follows the restart"
}

# promotion_stops_with_failed_etcd: no job remains after a start that systemd does not retry.
promotion_stops_with_failed_etcd() {
	promotion_drop_in etcd Restart=no ExecStartPre=/bin/false
	! on $promotion_host systemctl restart etcd 2>/dev/null || fail "the start has not failed"
	until_ok 30 "the end of all jobs after a failed start" promotion_has_no_jobs
}

# promotion_stops_with_failed_dependency: etcd never leaves the state inactive if etcdinit.service fails.
promotion_stops_with_failed_dependency() {
	sh_on $promotion_host 'systemctl stop etcd'
	promotion_drop_in etcdinit Restart=no ExecStartPre=/bin/false
	! on $promotion_host systemctl start etcd 2>/dev/null || fail "the start has not failed"
	until_ok 30 "the end of all jobs after a failed dependency" promotion_has_no_jobs

	promotion_drop_in etcdinit
	sh_on $promotion_host 'systemctl start etcd'
	promotion_follows "a start after a failed dependency"
	step "promotion: it stops waiting if a dependency of etcd fails"
}

# promotion_hangs: restart etcd with a promotion that never finishes. The next promotion works.
promotion_hangs() {
	sh_on $promotion_host 'touch /run/hang; systemctl reset-failed; systemctl restart etcd'
	until_ok 60 "a promotion that hangs" on $promotion_host sh -c 'grep -x sleep /proc/$(systemctl show etcdinit-promote -P MainPID)/comm'
	on $promotion_host rm /run/hang
}

# promotion_on_old_systemd: the units as systemd before 249 reads them, without StopPropagatedFrom=.
promotion_on_old_systemd() {
	sh_on $promotion_host 'systemctl stop etcd; sed -i /^StopPropagatedFrom=/d /usr/lib/systemd/system/etcdinit-promote*.service'
	promotion_drop_in etcdinit-promote ExecStart= \
		"ExecStart=/bin/sh -c 'test ! -e /run/hang || exec sleep infinity; exec etcdinit promote --wait'"

	promotion_drop_in etcd Restart=no
	promotion_hangs
	sh_on $promotion_host 'systemctl restart etcd'
	promotion_follows "a restart during a promotion"

	promotion_hangs
	promotion_crash_etcd
	sh_on $promotion_host 'systemctl start etcd'
	promotion_follows "a crash during a promotion, and a manual start"

	promotion_drop_in etcd Restart=on-failure RestartSec=1s
	promotion_hangs
	promotion_crash_etcd
	promotion_follows "a crash during a promotion"

	promotion_hangs
	sh_on $promotion_host 'systemctl stop etcd'
	until_ok 30 "the end of all jobs after a stop" promotion_has_no_jobs
	step "promotion: it also follows each start without StopPropagatedFrom="
}

promotion() {
	local machines=("$promotion_host") drop_in=$dir/$promotion_host/tree/$own_dropin
	promotion_machine

	install -D -m 0644 deploy/systemd/oneshot/etcd.conf "$drop_in"
	sh_on $promotion_host 'systemctl enable etcdinit'
	promotion_keeps_restart_delay oneshot
	promotion_stops_with_failed_dependency
	sh_on $promotion_host 'systemctl stop etcd; systemctl disable etcdinit'

	own_lines ini 1 | sed 's|/usr/local/bin/|/usr/bin/|' >"$drop_in"
	promotion_keeps_restart_delay "the page's drop-in"
	promotion_stops_with_failed_etcd
	promotion_on_old_systemd
	shut_down
}

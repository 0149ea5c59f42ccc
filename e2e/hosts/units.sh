# units.sh: the hosts whose etcd is a systemd service, for run.sh. Debian's is its real package. The units
# and environment files of the other two are our own, in their style. To be sourced.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh and lab.sh share their variables

# certificates FOLDER OWNER: each machine gets the CA and a certificate for its address.
certificates() {
	local n key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 365)
	openssl req -x509 "${key[@]}" -subj /CN=ca -keyout "$dir/ca.key" -out "$dir/ca.pem" 2>/dev/null
	for n in "${machines[@]}"; do
		install -D -m 0644 "$dir/ca.pem" "$dir/$n/tree$1/ca.pem"
		openssl req -x509 -CA "$dir/ca.pem" -CAkey "$dir/ca.key" "${key[@]}" -subj "/CN=host-$n" -addext basicConstraints=CA:FALSE \
			-addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=IP:127.0.0.1,IP:192.0.2.$n" \
			-keyout "$dir/$n/tree$1/member-key.pem" -out "$dir/$n/tree$1/member.pem" 2>/dev/null
	done
	sh_every "chown -R $2 $1; chmod 700 $1"
	tls=(--cacert "$1/ca.pem" --cert "$1/member.pem" --key "$1/member-key.pem")
}

# variables N FOLDER: the settings that all three kinds have.
variables() {
	local n list='' side
	for n in "${machines[@]}"; do list+=",host-$n=https://192.0.2.$n:2380"; done
	cat <<-END
		ETCD_LISTEN_PEER_URLS=https://192.0.2.$1:2380
		ETCD_INITIAL_ADVERTISE_PEER_URLS=https://192.0.2.$1:2380
		ETCD_LISTEN_CLIENT_URLS=https://192.0.2.$1:2379,https://127.0.0.1:2379
		ETCD_ADVERTISE_CLIENT_URLS=https://192.0.2.$1:2379
		ETCD_INITIAL_CLUSTER=${list#,}
	END
	for side in ETCD ETCD_PEER; do
		printf '%s\n' "${side}_TRUSTED_CA_FILE=$2/ca.pem" "${side}_CERT_FILE=$2/member.pem" "${side}_KEY_FILE=$2/member-key.pem" \
			"${side}_CLIENT_CERT_AUTH=true"
	done
}

# own_etcd LINE...: etcd 3.5 in /usr/local/bin, its user, and a unit with these lines.
own_etcd() {
	local n
	for n in "${machines[@]}"; do
		install -m 0755 "$tools/etcd-3.5/etcd" "$dir/$n/tree/usr/local/bin/"
		printf '%s\n' '[Service]' Type=notify RestartSec=10 "$@" '[Install]' WantedBy=multi-user.target >"$dir/$n/tree/etc/systemd/system/etcd.service"
	done
	sh_every 'useradd --system --user-group etcd; install -d -o etcd -g etcd -m 0700 /var/lib/etcd; systemctl daemon-reload'
}

# debian_cluster N..., kubespray_cluster N..., autobase_cluster N...: these machines run a cluster without etcdinit.
debian_cluster() {
	local n
	(cd "$dir" && apt-get -qq download etcd-server >apt.log 2>&1) || { cat "$dir/apt.log" >&2; fail "Debian's package could not be fetched"; }
	start_machines "$@"
	for n in "${machines[@]}"; do cp "$dir"/etcd-server*.deb "$dir/$n/tree/srv/"; done
	sh_every 'dpkg -i /srv/etcd-server*.deb; systemctl stop etcd; rm -rf /var/lib/etcd/default'
	certificates /etc/etcd/tls etcd
	# The name and the data directory are the defaults of Debian's unit.
	for n in "${machines[@]}"; do
		{ variables "$n" /etc/etcd/tls; echo 'DAEMON_ARGS="--initial-cluster-token site-1"'; } >>"$dir/$n/tree/etc/default/etcd"
	done
	sh_every 'systemctl start etcd'
}

with_debian() {
	debian_cluster 11 12 13
	adopt /etc/default/etcd 100s # longer than systemd's default limit for a start
	outdated_list
	go_back
	give_up_with_oneshot
}

# outdated_list: with the automatic restore, the page's command shows the warning and its fix, until the list is corrected.
outdated_list() {
	local n=${machines[0]} fix='set initial-cluster to'
	sh_on "$n" "$(block docs/backup.md automatic)"
	sh_on "$n" "sed -i.current '/^ETCD_INITIAL_CLUSTER=/s/192.0.2.13/192.0.2.99/' /etc/default/etcd; systemctl restart etcd"
	until_ok 30 "the warning of the outdated list" shows "$n" forecast "$fix"
	sh_on "$n" "$(alert_command EtcdinitDiskLossRisk)"
	saw "$fix"
	sh_on "$n" 'mv /etc/default/etcd.current /etc/default/etcd; systemctl restart etcd'
	healthy
	until_ok 30 "the forecast of the restore" shows "$n" forecast 'restore from /var/backups/etcd/snapshots/ with 3 members'
	! shows "$n" forecast "$fix" >/dev/null || fail "the page shows the warning of an earlier start"
	sh_on "$n" "$(block docs/clients.md manual-restore)"
	step "$kind: an outdated list is reported"
}

# request_and_wait N UNIT: step 2 of going back. systemd must show that the member is ready.
request_and_wait() {
	local ready="ready to restore $snapshot.keep over cluster $old_cluster: restart the other members"
	sh_on "$1" "$(filled "$(recovery_commands request)")"
	until_ok 60 "the check of the snapshot" on "$1" sh -c "systemctl status $2 | grep 'Status: .*$ready'"
}

# go_back: recovery.md's steps, from S3 with encryption. The key is missing at first, and the reader then gives up once.
go_back() {
	local n request first=${machines[0]}
	s3_with_encryption
	choose_snapshot
	request=$(filled "$(recovery_commands request)")
	sh_every 'mv /etc/etcd/backup-key.txt /srv/'
	refused_everywhere "$request"
	sh_every 'mv /srv/backup-key.txt /etc/etcd/'

	request_and_wait "$first" etcd
	sh_on "$first" "$(recovery_commands give-up)"
	healthy
	has discarded

	request_and_wait "$first" etcd
	for n in "${machines[@]:1}"; do sh_on "$n" "$request"; done
	until_ok 120 "the restore" every sh -ec "$(recovery_commands restored)"
	went_back only-in-s3
	sh_every "$(recovery_commands remove-request)"
	step "$kind: gone back to an encrypted snapshot in S3, after giving up once"
}

# give_up_with_oneshot: a restart of etcd alone would leave the separate etcdinit.service waiting.
give_up_with_oneshot() {
	local n peers='' first=${machines[0]}
	for n in "${machines[@]}"; do peers+="&peer=host-$n=https://192.0.2.$n:2380"; done
	install -D -m 0644 /dev/stdin "$dir/$first/tree/etc/systemd/system/etcdinit.service.d/debian.conf" <<-END
		[Service]
		EnvironmentFile=/etc/default/etcd
		ExecStart=
		ExecStart=/usr/bin/etcdinit init --name %H --data-dir /var/lib/etcd/default --discovery static:?${peers#&} \\
		  --config-out /run/etcdinit/etcd.yaml \$DAEMON_ARGS
	END
	sh_on "$first" "$(block deploy/systemd/README.md oneshot)"
	choose_snapshot
	request_and_wait "$first" etcdinit
	sh_on "$first" "$(recovery_commands give-up)"
	healthy
	has discarded
	step "$kind: given up with a separate etcdinit.service"
}

kubespray_cluster() {
	local n folder=/etc/ssl/etcd/ssl
	start_machines "$@"
	own_etcd User=root EnvironmentFile=/etc/etcd.env ExecStart=/usr/local/bin/etcd NotifyAccess=all Restart=always
	certificates $folder etcd:root
	for n in "${machines[@]}"; do
		{
			variables "$n" $folder
			printf 'ETCD_%s\n' "NAME=host-$n" DATA_DIR=/var/lib/etcd INITIAL_CLUSTER_STATE=new PROXY=off METRICS=basic \
				EXPERIMENTAL_INITIAL_CORRUPT_CHECK=True
			printf 'ETCDCTL_%s\n' ENDPOINTS=https://127.0.0.1:2379 "CACERT=$folder/ca.pem" "CERT=$folder/member.pem" "KEY=$folder/member-key.pem"
		} | install -m 0640 /dev/stdin "$dir/$n/tree/etc/etcd.env"
	done
	# kubespray ends each run with the state existing.
	sh_every 'systemctl start etcd; sed -i s/STATE=new/STATE=existing/ /etc/etcd.env'
}

with_kubespray() {
	kubespray_cluster 21 22 23
	adopt /etc/etcd.env
	detach_broken
	start_over /etc/etcd.env
}

# detach_broken: a member that waits with an empty disk is detached. Stock etcd must not start there, even at a boot.
detach_broken() {
	local n=${machines[2]} id
	id=$(member_id "$n")
	sh_on "$n" 'systemctl enable etcd; systemctl stop etcd; rm -r /var/lib/etcd/member; systemctl start --no-block etcd'
	until_ok 60 "the wait for a replacement" on "$n" sh -c 'systemctl show etcd -P StatusText | grep waiting'
	sh_on "$n" "$(commands stop-broken)"
	sh_on "$n" "$(block docs/operations.md detach)"
	[ "$(on "$n" systemctl show etcd -P ActiveState)" != activating ] || fail "the detached member still waits to join"
	power_off "$n"
	boot_and_wait "$n"
	sh_on "$n" 'test ! -e /var/lib/etcd/member'
	[ -z "$(on "$n" find /var/lib/etcdinit /var/lib/prometheus -name '*.prom')" ] || fail "the detached member keeps its last metrics"

	sh_on "$n" 'echo ETCDINIT_REPLACE_AFTER=5s >>/etc/etcd/etcdinit.env'
	sh_on "$n" "KIND=$kind; $(commands prefix)"
	healthy
	[ "$(member_id "$n")" != "$id" ] || fail "the member is back under its old ID"
	step "$kind: a broken member is detached, and its disk remains empty"
}

autobase_cluster() {
	local n
	start_machines "$@"
	own_etcd User=etcd WorkingDirectory=/var/lib/etcd EnvironmentFile=-/etc/etcd/etcd.conf Restart=on-failure TimeoutStartSec=180 \
		'ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/local/bin/etcd"'
	certificates /etc/etcd/tls etcd
	for n in "${machines[@]}"; do
		{
			variables "$n" /etc/etcd/tls
			printf 'ETCD_%s\n' "NAME=host-$n" DATA_DIR=/var/lib/etcd INITIAL_CLUSTER_STATE=new INITIAL_CLUSTER_TOKEN=etcd-postgres \
				AUTO_COMPACTION_RETENTION=1 INITIAL_ELECTION_TICK_ADVANCE=false TLS_MIN_VERSION=TLS1.2
		} | sed 's/=\(.*\)/="\1"/' >"$dir/$n/tree/etc/etcd/etcd.conf"
	done
	sh_every 'chown -R etcd: /etc/etcd; chmod 0750 /etc/etcd; chmod 0400 /etc/etcd/tls/*-key.pem; systemctl start etcd'
}

# outside_the_group N COMMAND...: run a check while etcd's user is not in the group etcd, and again while only the running etcd is not.
outside_the_group() {
	sh_on "$1" 'usermod -g nogroup etcd; systemctl restart etcd'
	"${@:2}"
	sh_on "$1" 'usermod -g etcd etcd'
	"${@:2}"
	sh_on "$1" 'test -z "$(find /etc/etcd ! -user etcd)"; systemctl restart etcd'
}

with_autobase() {
	autobase_cluster 31 32 33
	outside_the_group 33 refused 33 "$(commands give-to-root)"
	sh_every "$(commands give-to-root)"
	sh_every 'test -z "$(find /etc/etcd ! -user root -o -perm /go=w)"'
	adopt /etc/etcd/etcd.conf
	restore_automatically
	start_over /etc/etcd/etcd.conf
}

# restore_automatically: the reader chooses the automatic restore, and all disks are lost.
restore_automatically() {
	sh_every "$(block docs/backup.md automatic)"
	save automatic
	sh_every 'systemctl stop etcd; rm -r /var/lib/etcd/member'
	sh_every "$(block docs/recovery.md restart)"
	healthy
	has automatic
	step "$kind: with the automatic restore, the cluster is back without the reader"
}

# start_over FILE: after the page's commands, each member restarts with its data, and a playbook that deletes the data gets an empty cluster.
start_over() {
	local n
	sh_every 'systemctl enable --now etcdinit-defrag.timer'
	for n in "${machines[@]}"; do
		sh_on "$n" "$(block docs/operations.md detach)"
		sh_on "$n" 'systemctl is-active etcd; systemctl restart etcd'
		healthy
	done
	has restored
	! on "${machines[0]}" systemctl is-active etcdinit-snapshot.timer etcdinit-defrag.timer >/dev/null || fail "a timer still runs"
	sh_every 'systemctl stop etcd; find /var/lib/etcd -mindepth 1 -delete'
	sh_every "sed -i s/STATE=existing/STATE=new/ $1; systemctl start etcd"
	healthy
	put fresh
	[ "$(ctl "${machines[0]}" get --prefix --keys-only '')" = fresh ] || fail "the new cluster has the old one's keys"
	step "$kind: a new cluster on the same machines is empty"
}

# adopt FILE [REPLACE-AFTER]: the page's steps, on hosts whose settings are in this file.
adopt() {
	local n id start lose='systemctl stop etcd; find /var/lib/etcd -mindepth 1 -delete; install -d -o root -g root -m 0755 /var/lib/etcd'
	start=$(block docs/recovery.md disk)$'\n'$(block docs/recovery.md restart)
	[ "$kind" != kubespray ] || start=${start/-o etcd /} # its etcd runs as root
	before_the_prefix "$1"
	sh_every 'mount --bind /var/lib/etcd /var/lib/etcd' # the data volume
	for n in "${machines[@]}"; do
		id=$(member_id "$n")
		sh_on "$n" "$(commands settings)"
		sh_on "$n" "KIND=$kind; $(commands prefix)"
		healthy
		forecast "$n"
		[ "$(member_id "$n")" = "$id" ] || fail "the prefix has changed the member of machine $n"
	done
	has before
	step "$kind: adopted, one member at a time"
	alerts "$1"

	n=${machines[0]}
	id=$(member_id "$n")
	sh_on "$n" "$lose"
	sh_on "$n" "$start"
	until_ok 60 "a readable wait" on "$n" sh -c "journalctl -u etcd -n 40 --no-pager | grep -F -- --replace-after | grep -vF '\"msg\"'"
	sh_on "$n" "echo ETCDINIT_REPLACE_AFTER=${2-5s} >>/etc/etcd/etcdinit.env"
	sh_on "$n" 'systemctl stop etcd'
	sh_on "$n" "$start"
	healthy
	has before
	[ "$(on "$n" systemctl show etcd -P NRestarts)" = 0 ] || fail "systemd has ended the wait for the replacement"
	[ "$(member_id "$n")" != "$id" ] || fail "the member is back under its old ID"
	step "$kind: a lost disk is replaced"

	save saved
	id=$(cluster_id "$n")
	sh_every "$lose"
	for n in "${machines[@]}"; do sh_on "$n" "$start"; done
	until_ok 60 "the wait for the reader" every sh -c 'systemctl show etcd -P StatusText | grep "running cluster"'
	sh_every 'test -z "$(find /var/lib/etcd -name member)"'
	sh_every "$(recovery_commands restore)"
	sh_every "$(recovery_commands start)"
	sh_every "$(recovery_commands restore-finish)"
	healthy
	has saved
	[ "$(cluster_id "$n")" != "$id" ] || fail "the restored cluster has the old ID"
	save restored
	step "$kind: all disks are lost, and the members wait until the reader restores"
}

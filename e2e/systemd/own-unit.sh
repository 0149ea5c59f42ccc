# own-unit.sh: docs/add-to-unit.md, on a plain unit with peer TLS that knows nothing of etcdinit. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh sets and reads the variables

own_page=docs/add-to-unit.md
own_dropin=etc/systemd/system/etcd.service.d/etcdinit.conf

# own_lines KIND N: the page's N-th block of this kind.
own_lines() {
	awk -v fence="\`\`\`$1" -v want="$2" '$0 == fence { on = ++seen == want; next } /^```/ { on = 0 } on' $own_page | grep '' ||
		fail "$own_page has no $1 block $2"
}

# own_records OFFSET: the machine N has the address N + OFFSET.
own_records() {
	local i name
	printf 'port=53\nlisten-address=192.0.2.53\nbind-interfaces\nlocal=/example.org/\n' >"$dir/dns.conf"
	for i in "${!machines[@]}"; do
		name=etcd-$((i + 1)).example.org
		echo "host-record=$name,192.0.2.$((machines[i] + $1))"
		echo "srv-host=_etcd-server-ssl._tcp.example.org,$name,2380"
	done >>"$dir/dns.conf"
	dns_down
	dns_up "$dir/dns.conf"
}

# own_files: what the machines have before they get the page's lines. Each has its own certificate.
own_files() {
	local i root new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 2)
	"${new[@]}" -subj /CN=peers -keyout "$dir/own-ca.key" -out "$dir/own-ca.crt" 2>/dev/null
	for i in "${!machines[@]}"; do
		root=$dir/${machines[i]}/tree
		install -m 0755 "$tools"/etcd-3.7/{etcd,etcdctl} "$root/usr/local/bin/"
		cp "$dir/own-ca.crt" "$root/etc/etcd/ca.crt"
		"${new[@]}" -CA "$dir/own-ca.crt" -CAkey "$dir/own-ca.key" -subj "/CN=etcd-$((i + 1))" -addext basicConstraints=CA:FALSE \
			-addext "subjectAltName=DNS:etcd-$((i + 1)).example.org" -keyout "$root/etc/etcd/peer.key" -out "$root/etc/etcd/peer.crt" 2>/dev/null
		cat >"$root/etc/etcd/etcd.yaml" <<-END
			auto-compaction-mode: periodic
			auto-compaction-retention: 1h
			peer-transport-security:
			  cert-file: /etc/etcd/peer.crt
			  key-file: /etc/etcd/peer.key
			  trusted-ca-file: /etc/etcd/ca.crt
			  client-cert-auth: true
		END
		cat >"$root/etc/systemd/system/etcd.service" <<-END
			[Service]
			Type=notify
			User=etcd
			ExecStart=/usr/local/bin/etcd --config-file /etc/etcd/etcd.yaml
			TimeoutStartSec=2
			[Install]
			WantedBy=multi-user.target
		END
	done
	every sh -ec 'chown etcd /etc/etcd/peer.key; systemctl enable --quiet etcd'
}

# own_healthy: the page's check passes, three members vote, and each has the key.
own_healthy() {
	local i
	until_ok 90 "a healthy cluster" on "${machines[0]}" sh -ec "$(block $own_page members)"
	for i in 0 1 2; do
		until_ok 60 "the vote of etcd-$((i + 1))" votes "etcd-$((i + 1)), https://etcd-$((i + 1)).example.org:2380"
		until_ok 30 "the key on machine ${machines[i]}" on "${machines[i]}" sh -c '/usr/local/bin/etcdctl get own | grep "of own"'
	done
	[ "$(ctl 0 member list | wc -l)" = 3 ] || fail "not three members"
}

# own_replace I: the machine with this index loses its disk, and returns as a new voter.
own_replace() {
	local n=${machines[$1]} old
	old=$(ctl 0 member list | grep "etcd-$(($1 + 1))," | cut -d , -f 1)
	on "$n" sh -ec 'systemctl stop etcd; rm -rf /var/lib/etcd/default; systemctl reset-failed'
	on "$n" systemctl start etcd || { on "$n" journalctl -u etcd -u etcdinit-promote -n 40 >&2; fail "the lost member does not come back"; }
	own_healthy
	! ctl 0 member list | grep "^$old," || fail "the member is back under its old ID"
}

own_unit() {
	local n flags etcdctl=(/usr/local/bin/etcdctl --endpoints=http://localhost:2379)
	machines=(41 42 43)
	own_records 0
	start_machines
	install_package
	own_files
	for n in "${machines[@]}"; do
		own_lines yaml 1 >>"$dir/$n/tree/etc/etcd/etcd.yaml"
		own_lines ini 1 | install -D -m 0644 /dev/stdin "$dir/$n/tree/$own_dropin"
	done
	on 41 sh -ec 'systemctl daemon-reload; systemctl start --no-block etcd'
	until_ok 30 "the status of a machine that waits" on 41 sh -c 'systemctl show etcd -P StatusText | grep "^etcdinit: waiting: "'
	[ "$(on 41 systemctl show etcd -P TimeoutStartUSec)" = infinity ] || fail "the unit's own start timeout still applies"
	on 41 systemctl show etcd -P RequiresMountsFor | grep -qw /var/lib/etcd/default || fail "the unit does not wait for its volume"
	set_up start $own_page
	verified etcd.service
	put own
	own_healthy
	step "a plain unit with peer TLS: booted from SRV records"

	every systemctl poweroff 2>/dev/null || true
	for n in "${machines[@]}"; do
		wait "${booted[$n]}" || true
		ip -n "$lab-$n" address flush dev eth0
		ip -n "$lab-$n" address add "192.0.2.$((n + 100))/24" dev eth0
	done
	own_records 100
	for n in "${machines[@]}"; do boot "$n"; done
	own_healthy
	step "a plain unit: rebooted with new addresses"

	on 42 sh -ec 'systemctl stop etcd; rm -rf /var/lib/etcd/default'
	! on 42 systemctl start etcd 2>/dev/null || fail "etcd starts on an empty disk"
	status_line etcd 42 42 'members remove' etcd-2
	for n in "${machines[@]}"; do { own_lines ini 2; echo Environment=ETCDINIT_REPLACE_AFTER=5s; } >>"$dir/$n/tree/$own_dropin"; done
	set_up promote $own_page
	own_replace 1
	step "a plain unit: a lost disk is refused, and then replaced and promoted"

	flags="--data-dir /var/lib/etcd/default --discovery-srv example.org --listen-peer-urls https://0.0.0.0:2380"
	flags+=" --listen-client-urls http://0.0.0.0:2379 --peer-cert-file /etc/etcd/peer.crt --peer-key-file /etc/etcd/peer.key"
	flags+=" --peer-trusted-ca-file /etc/etcd/ca.crt --peer-client-cert-auth --listen-metrics-urls http://0.0.0.0:2381"
	on 43 sh -ec "sed -i 's|--config-file=/etc/etcd/etcd.yaml|$flags|' /$own_dropin; rm /etc/etcd/etcd.yaml; systemctl daemon-reload"
	own_replace 2
	on 43 ss -Hltn 'sport = 2381' | grep -q . || fail "a flag of etcd has not reached it"
	step "a plain unit: the same with flags"

	complete $own_page
	every systemctl poweroff 2>/dev/null || true
	for n in "${machines[@]}"; do wait "${booted[$n]}" || true; unset "booted[$n]"; done
}

# lifecycle.sh: one cluster from README.md to production, a new host name and a leaked key, while a client writes.
# To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh sets and reads the variables

client=28
client_files=$dir/$client/tree/srv/client
writer_keys=/app/writes/

# boot_by_readme: "Boot a cluster". A transient unit stands in for each machine's root terminal.
boot_by_readme() {
	local n
	certificates README.md certificate
	records
	for n in "${machines[@]}"; do
		install -D -m 0600 -t "$dir/$n/tree/etc/etcd/tls" "$secrets"/{ca.crt,tls.crt,tls.key,jwt.key}
		sed -n '/^```yaml$/,/^```$/p' README.md | sed '1d; /^```$/,$d' >"$dir/$n/tree/etc/etcd/etcd.yaml"
	done
	every systemd-run --quiet --unit=terminal bash -ec "$(block README.md start)"
	until_ok 120 "the README's cluster" on "${machines[0]}" sh -ec "$(block README.md check)"
	must "${machines[0]}" put README.md
}

# give_client FILE...: replace these files of the client. The writer sees all changes at once, as a restarted client does.
give_client() {
	local next
	next=$(mktemp -d "$client_files/files-XXXXXX")
	[ ! -e "$client_files/current" ] || cp "$client_files"/current/* "$next/"
	cp "$@" "$next/"
	ln -s "$(basename "$next")" "$client_files/next"
	mv -T "$client_files/next" "$client_files/current"
}

# start_writer: boot the client's machine, which writes numbered keys with its own certificate. etcd's client does not
# repeat a write that was under way when its member stopped, so the writer does that once.
start_writer() {
	local machines=("$client")
	start_machines
	install_etcd
	mkdir "$client_files"
	give_client "$secrets"/{ca.crt,app.crt,app.key}
	sh_on $client "cd /srv/client/current; $(block "$manual" client)"
	cat >"$client_files/ctl" <<-'END'
		cd -P /srv/client/current && exec etcdctl --cacert ca.crt --cert app.crt --key app.key --dial-timeout 30s --command-timeout 30s \
			--endpoints https://etcd-1.example.org:2379,https://etcd-2.example.org:2379,https://etcd-3.example.org:2379 "$@"
	END
	cat >"$client_files/writer" <<-END
		cd /srv/client
		for ((n = 0; ; n++)); do
			key=$writer_keys\$n
			if sh ctl put \$key v 2>>errors; then list=written; else echo \$key >>repeated
				if sh ctl put \$key v 2>>errors; then list=written; else list=failed; fi
			fi
			echo \$key >>\$list
			sleep 0.3
		done
	END
	touch "$client_files"/{written,repeated,failed}
	on $client systemd-run --quiet --unit=writer --property=StandardOutput=null bash /srv/client/writer
}

# writes LIST: the number of keys that were written, repeated or failed.
writes() { wc -l <"$client_files/$1"; }
has_written() { [ "$(writes written)" -ge "$1" ]; }

# client_unharmed STEP: the client still writes, no write has failed, and the cluster has every acknowledged one.
client_unharmed() {
	local lost
	until_ok 90 "the client's writes after $1" has_written $(($(writes written) + 3))
	[ "$(writes failed)" = 0 ] || { tail "$client_files/errors" >&2; fail "$1: $(writes failed) writes have failed"; }
	sort "$client_files/written" >"$dir/acknowledged"
	sh_on $client "sh /srv/client/ctl get --prefix --keys-only $writer_keys"
	lost=$(sort "$dir/last" | comm -23 "$dir/acknowledged" -)
	[ -z "$lost" ] || fail "$1: these writes are lost: $lost"
	step "$1: $(writes written) writes so far, $(writes repeated) repeated, none failed or lost"
}

stop_writer() {
	on $client systemctl stop writer
	sh_on $client "sh /srv/client/ctl del --prefix $writer_keys"
	power_off $client
}

# all_healthy N: the manual's check passes on this machine.
all_healthy() { until_ok 120 "a healthy cluster" on "$1" sh -ec "$(block "$operations" check)"; }

restart_in_turn() {
	local n
	for n in "${machines[@]}"; do
		sh_on "$n" 'systemctl restart etcd'
		all_healthy "$n"
	done
}

# move_to_systemd: "Run etcd under systemd", on one machine at a time.
move_to_systemd() {
	local n
	for n in "${machines[@]}"; do
		sh_on "$n" 'systemctl stop terminal'
		must "$n" unit
		until_ok 120 "a healthy cluster" on "$n" sh -ec "$health"
	done
	[ "$(ctl 0 get --print-value-only greeting)" = hello ] || fail "the README's key is gone"
	closed_to_strangers "${machines[0]}" "$secrets"
	! opens "${machines[0]}" 2380/members "$secrets/app" || fail "a client's certificate opens the peer port"
}

# new_name: a machine joins under a name that the first certificate lacks.
new_name() {
	local n new=29
	desk "$(block "$operations" member-names)"
	distribute tls.crt tls.key
	for n in "${machines[@]}"; do install_openssl "$n"; done
	set_up certificate "$operations" >/dev/null
	new_machines $new
	machines+=("$new")
	host_numbers=(1 2 3 6)
	records
	sh_every "$(block "$operations" grow | sed s/SIZE=5/SIZE=4/)"
	join_production $new
	all_healthy $new
	saw '4 of 4 voters are healthy'
	healthy production
	install_openssl $new
	client_unharmed "a host with a new name has joined"
}

# retire_new_name: "Remove members", for the machine of new_name.
retire_new_name() {
	local gone=${machines[3]}
	unset 'machines[3]'
	host_numbers=()
	set_up smaller "$operations"
	records
	sh_on "${machines[0]}" "$(block "$operations" shrink | sed 's/etcd-4 etcd-5/etcd-6/')"
	must "$gone" retire "$operations"
	power_off "$gone"
	healthy production
	client_unharmed "that host has left"
}

# trust_new_ca [COMMAND]: steps 1 to 3 of "Replace the CA". The command makes the clients trust both CAs.
trust_new_ca() {
	desk "$(block "$operations" new-ca)"
	"$@"
	distribute new-ca.crt tls.crt tls.key
	set_up trust "$operations"
	restart_in_turn
	set_up new-certificate "$operations" >/dev/null
}

client_trusts_both() {
	cat "$client_files/current/ca.crt" "$secrets/new-ca.crt" >"$dir/ca.crt"
	give_client "$dir/ca.crt"
}

# distrust_old_ca: steps 5 and 6 of "Replace the CA".
distrust_old_ca() {
	set_up distrust "$operations" >/dev/null
	restart_in_turn
	rm -r "$secrets/old"
}

# opens_no_port NAME: every machine accepts the members' current key, and refuses NAME.key on both ports.
opens_no_port() {
	local n port
	for n in "${machines[@]}"; do
		closed_to_strangers "$n" "$secrets"
		for port in 2379/version 2380/members; do
			opens "$n" $port "$secrets/tls" || fail "the members' key does not open $port on machine $n"
			! opens "$n" $port "$1" || fail "$1.key opens $port on machine $n"
		done
	done
}

# lose_secrets: etcd-secrets is lost, and is rebuilt from a member's files.
lose_secrets() {
	rm -r "$secrets"
	desk "$(block "$manual" secrets-directory)"
	on "${machines[0]}" tar -c -C /etc/etcd root-password -C tls . | tar -x --no-same-owner --no-overwrite-dir -C "$secrets"
}

# leaked_key: a member's files have leaked, and etcd-secrets is lost. The manual's steps replace the CA, the JWT key and root's password.
leaked_key() {
	local n first=${machines[0]} leaked=$dir/leaked token
	cp -r "$secrets" "$leaked"
	opens "$first" 2380/members "$leaked/tls" || fail "the key opens nothing even before it is replaced"

	lose_secrets
	trust_new_ca client_trusts_both
	issue_client
	give_client "$secrets"/{ca.crt,app.crt,app.key}
	distrust_old_ca
	opens_no_port "$leaked/tls"
	opens_no_port "$leaked/app"
	client_unharmed "the CA is replaced, and the old keys open no port"

	desk "$(block docs/clients.md patroni-certificate)"
	token=$(log_in root "$(cat "$leaked/root-password")" | jq -er .token)
	is_root "$token" || fail "root's token does not work before the JWT key is replaced"
	desk "$(block "$operations" new-jwt-key)"
	distribute jwt.key
	set_up jwt-key "$operations" >/dev/null
	restart_in_turn
	! is_root "$token" || fail "a token of the old JWT key still works"

	openssl rand -hex 24 >"$secrets/new-password"
	distribute new-password
	as_root "$first" passwd "$operations"
	for n in "${machines[@]}"; do as_root "$n" new-password "$operations"; done
	mv "$secrets/new-password" "$secrets/root-password"
	distribute root-password
	! log_in root "$(cat "$leaked/root-password")" 2>/dev/null || fail "root's old password still works"
	healthy production
	client_unharmed "the JWT key and root's password are replaced"
}

# gateway PATH ARGUMENT...: a request to the first machine's HTTP gateway, with Patroni's certificate.
gateway() {
	ip netns exec "$lab-53" curl -fsS --noproxy '*' --resolve "etcd-1.example.org:2379:192.0.2.${machines[0]}" \
		--cacert "$secrets/ca.crt" --cert "$secrets/patroni.crt" --key "$secrets/patroni.key" "${@:2}" "https://etcd-1.example.org:2379/v3/$1"
}

# log_in USER PASSWORD
log_in() { gateway auth/authenticate -d "{\"name\": \"$1\", \"password\": \"$2\"}"; }

# is_root TOKEN
is_root() { gateway auth/user/list -H "Authorization: $1" -d '{}' &>/dev/null; }

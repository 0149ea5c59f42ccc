# create.sh: deploy/hosts/create.yaml, and the kind systemd of playbook.yaml. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh and lab.sh share their variables

# This differs from the page's domain, so that the variable must work.
domain=example.test
etcd_url=http://192.0.2.53:8000/etcd.tar.gz
install_page=docs/install-systemd.md
etcd_yaml=/etc/etcd/etcd.yaml

# publish N...: the manual's DNS records, with these machines as etcd-1, etcd-2 and so on. ssh uses the same names.
publish() {
	local n number=0
	printf '%s\n' listen-address=192.0.2.53 bind-interfaces "local=/$domain/" >"$dir/dns.conf"
	for n in "$@"; do
		grep -E '^(host-record|srv-host)=.*etcd-1\.' $install_page |
			sed "s/etcd-1\./etcd-$((number + 1))./; s/192\.0\.2\.11/192.0.2.$n/; s/example\.org/$domain/g" >>"$dir/dns.conf"
		printf 'Host etcd-%d.%s\nHostName 192.0.2.%d\n' $((++number)) $domain "$n"
	done >"$dir/clone/ssh_config"
	dns_down
	dns_up "$dir/dns.conf"
}

# serve_etcd: etcd's release archive at $etcd_url, unless it is served already.
serve_etcd() {
	[ ! -d "$dir/www" ] || return 0
	mkdir "$dir/www"
	tar -C "$tools" -ch etcd-3.7/{etcd,etcdctl} | gzip -1 >"$dir/www/etcd.tar.gz"
	ip netns exec "$lab-53" python3 -m http.server --bind 192.0.2.53 --directory "$dir/www" 8000 >"$dir/www.log" 2>&1 &
	servers+=($!)
	until_ok 60 "the web server" ip netns exec "$lab-53" curl -fsI --noproxy '*' $etcd_url
}

# before_create N...: bare machines, and the page's steps up to the run.
before_create() {
	overrides=() tls=(--cacert /etc/etcd/tls/ca.crt --cert /etc/etcd/tls/tls.crt --key /etc/etcd/tls/tls.key)
	start_machines "$@"
	workstation etcd
	use_packages "$packages"
	ln -s . "$dir/clone/etcdinit" # the page's ~/etcdinit
	dpkg-deb -x "$packages"/*.deb "$dir/clone/package"
	ln -s package/usr/bin "$dir/clone/bin"
	serve_etcd
	publish "$@"
	must_at_workstation "$(ansible_commands certificates | sed s/example.org/$domain/)"
	ansible_file inventory | sed "s/example.org/$domain/; s|https://.*|$etcd_url|" >"$dir/clone/inventory.yaml"
	play_command=$(ansible_commands create)
}

# adopting COMMAND...: run a check with the page's other playbook.
adopting() { play_command=$(ansible_commands adopt) "$@"; }

# bare_machines N...: create these machines, or rebuild them.
bare_machines() {
	local n machines=("$@")
	for n in "$@"; do
		[ -z "${booted[$n]-}" ] || { power_off "$n"; umount "$dir/$n/tree"; rm -rf "${dir:?}/$n"; }
	done
	new_machines
	add_admin "$@"
	signal_workstation TERM ssh # Ansible's shared connections lead to the old machines.
}

# protects_its_data: every member is a healthy voter, saves snapshots, and would be replaced or wait for a restore.
protects_its_data() {
	sh_every "etcdinit members | grep '${#machines[@]} of ${#machines[@]} voters'; systemctl is-enabled etcd; systemctl is-active etcdinit-snapshot.timer
		grep ^etcdinit_member /var/lib/etcdinit/etcdinit.prom; test -s /var/lib/etcdinit/snapshot.prom; runuser -u etcd -- etcdinit snapshot status
		journalctl -u etcd -o cat | grep 'if this disk is lost' | tail -n 1 | grep 'replace this member; if all disks are lost: wait'"
}

# enable_authentication: the steps in install-systemd.md, with a run of create.yaml in place of step 3.
enable_authentication() {
	local first=${machines[0]}
	sh_on "$first" "$(block $install_page etcdctl | head -n 1); $(block $install_page users)"
	must_at_workstation "$(block $install_page root-password)"
	plays passes "${machines[*]}" -vvv --diff
	! grep -qFf "$dir/clone/etcd-secrets/root-password" "$dir/last" || fail "the playbook prints root's password"
	[ "$(on "$first" stat -c %U:%G:%a /etc/etcd/root-password)" = root:etcd:640 ] || fail "root's password has another owner or mode"
	ctl "$first" auth status | grep -q false || fail "the playbook has enabled authentication"
	must "$first" auth
	tls+=(--user "root:$(cat "$dir/clone/etcd-secrets/root-password")")
}

# quota N: the quota of the running etcd.
quota() { ctl "$1" endpoint status -w json | grep -oP '"dbSizeQuota":\K\d+'; }

changed_quota() {
	local n first=${machines[0]}
	{ cat deploy/hosts/roles/etcdinit/files/etcd.yaml; echo 'quota-backend-bytes: 4294967296'; } >"$dir/clone/etcd.yaml"
	# No host has this address, so etcd cannot listen on it.
	adopting rolls_back "$first" 'etcd has restarted with them' -e etcdinit_config=etcd.yaml -e etcdinit_metrics_url=http://192.0.2.250:2381
	adopting plays passes "${machines[*]}" -e etcdinit_config=etcd.yaml
	for n in "${machines[@]}"; do [ "$(quota "$n")" = 4294967296 ] || fail "machine $n lacks the new quota"; done
	adopting is_idle
	step "$kind: a new etcd.yaml is rolled back or out, and remains without the variable"
}

rebuilt_host() {
	local id n=${machines[2]}
	id=$(member_id "$n")
	bare_machines "$n"
	sh_on "$n" "mkdir /etc/etcd; echo ETCDINIT_REPLACE_AFTER=30s >$settings" # in place of five minutes
	plays passes "$n"
	[ "$(member_id "$n")" != "$id" ] || fail "the member is back under its old ID"
	[ "$(quota "$n")" = 4294967296 ] || fail "the rebuilt host lacks the members' quota"
	protects_its_data
	step "$kind: a rebuilt host joins a cluster with authentication"
}

all_hosts_rebuilt() {
	save kept
	bare_machines "${machines[@]}"
	plays fails "${machines[*]}"
	saw 'status 42'
	sh_every 'test -z "$(find /var/lib/etcd -name member)"; ! systemctl is-enabled etcd'
	sh_every "$(recovery_commands restore)"
	sh_every "$(recovery_commands start)"
	sh_every "$(recovery_commands restore-finish)"
	plays passes "${machines[*]}"
	has kept
	protects_its_data
	step "$kind: with all hosts rebuilt, no empty cluster starts, and the restore brings the keys back"
}

# The page's steps, with the installed collection and the current Ansible.
with_create() {
	local secrets=$dir/clone/etcd-secrets
	ansible_dir=$tools/ansible
	before_create 91 92 93
	use_collection
	plays passes "${machines[*]}"
	step "$kind: the first run takes $play_seconds s"
	protects_its_data
	closed_to_strangers 91 "$secrets"
	! answers http://192.0.2.91:2381/metrics || fail "the playbook has opened the metrics port"

	must_at_workstation "$(block docs/operations.md issue)"
	# The certificate has the members' names, but the writer uses their addresses.
	start_writer --insecure-skip-tls-verify --cacert "$secrets/ca.crt" --cert "$secrets/app.crt" --key "$secrets/app.key"
	is_idle
	previews

	bare_machines 94
	machines+=(94)
	publish "${machines[@]}"
	sed -i 's/\[1:3\]/[1:4]/' "$dir/clone/inventory.yaml"
	previews
	saw "etcd would start on etcd-4.$domain"
	plays passes "${machines[*]}"
	protects_its_data
	step "$kind: a fourth host joins"

	enable_authentication
	changed_quota
	rebuilt_host
	stop_writer
	all_hosts_rebuilt
}

# refusals_on_bare_hosts: these faults are found before etcd's settings are written, and most before the package is installed.
refusals_on_bare_hosts() {
	local n=${machines[2]}
	refuses 'Set etcdinit_domain' -e etcdinit_domain=
	grep -v etcdinit_etcd_url "$dir/clone/inventory.yaml" >"$dir/clone/no-url.yaml"
	play_command=${play_command/inventory/no-url} refuses 'set etcdinit_etcd_url'
	refused_while "$n" 'umount /var/backups/etcd' : '/var/backups/etcd is not on a mounted volume'
	bare_machines "$n"
	(cd "$dir/$n/tree/srv" && apt-get -qq download etcd-server 2>/dev/null)
	refused_while "$n" 'dpkg -i /srv/etcd-server*.deb; systemctl disable --now etcd' 'dpkg --remove etcd-server; systemctl unmask etcd' \
		'This host has another etcd .*/lib/systemd/system/etcd.service'
	refused_while "$n" 'mv /var/lib/etcd/default/member /var/lib/etcd/' : "/var/lib/etcd/member contains a member's data"
	bare_machines "$n"
	refused_while "$n" "mkdir /etc/etcd; echo 'data-dir: /srv/moved' >$etcd_yaml" : 'etcd would start empty'
	refused_while "$n" "printf 'data-dir: \"/var/lib/etcd/default\"\r\nmax-wals: 9\r\n' >$etcd_yaml" "rm $etcd_yaml" 'sets max-wals, so'
	refused_while "$n" "echo ETCDINIT_REQUIRE_MARK=.etcd-volume >$settings" "rm $settings" 'The marker file .etcd-volume is missing'
	every test ! -e /usr/bin/etcdinit || fail "a refused run has installed the package"

	refuses "wrong.$domain" -e etcdinit_domain=wrong.$domain
	sed 's/\[1:3\]/[1:2]/' "$dir/clone/inventory.yaml" >"$dir/clone/two.yaml"
	play_command=${play_command/inventory/two} refuses '(--size|must list the same hosts)'
	refused_while "$n" 'mount -t tmpfs private /var/backups/etcd' 'umount /var/backups/etcd' "The location is not shared: etcd's user"
	sh_every 'test -z "$(ls -A /etc/etcd)"; test ! -e /etc/systemd/system/etcd.service'
	step "$kind: each fault of a bare host is refused"
}

# install_by_hand DOMAIN: the steps in install-systemd.md, on all machines. They do not wait for the start.
install_by_hand() {
	local n
	for n in "${machines[@]}"; do
		install -m 0755 "$tools"/etcd-3.7/{etcd,etcdctl} "$dir/$n/tree/usr/bin/"
		cp "$dir"/clone/etcd-secrets/{ca.crt,tls.crt,tls.key,jwt.key} "$dir/$n/tree/srv/etcdinit/"
	done
	install_package
	sh_every "$(block $install_page configure | sed "s/^DOMAIN=.*/DOMAIN=$1/")"
	sh_every "$(block $install_page unit | sed 's/systemctl restart/& --no-block/')"
}

# resumed_first_run: without DNS, a list boots the cluster, although one host waits for a wrong domain, and one fails after its seed.
resumed_first_run() {
	local n peers='' all=("${machines[@]}") last=${machines[2]}
	must_at_workstation "etcdinit cert members --add $(printf '192.0.2.%d ' "${machines[@]}")"
	for n in "${machines[@]}"; do peers+="&peer=host-$n=https://192.0.2.$n:2380"; done
	echo "etcdinit_settings: {ETCDINIT_DISCOVERY: 'static:?${peers#&}', TOKEN: secret-marker}" >"$dir/clone/group_vars/etcd.yaml"
	machines=("${all[0]}")
	install_by_hand wrong.$domain
	machines=("${all[@]}")
	dns_down
	sh_every 'mount --bind /var/lib/etcd /var/lib/etcd' # the data volume
	sh_on "$last" 'echo wrong >/usr/bin/etcd' # as after a run with the archive for another architecture
	on "$last" systemd-run --quiet --unit=occupant python3 -m http.server --directory /nonexistent 2379
	plays fails "${machines[*]}" --forks 1 -vvv --diff -e etcdinit_metrics_url=
	saw 'etcd has not started'
	sh_on "$last" 'systemctl stop etcd occupant; test -e /var/lib/etcd/default/member/snap/db'
	plays passes "${machines[*]}"
	protects_its_data
	sh_every "test -e /var/lib/etcd/.etcd-volume; grep -x ETCDINIT_REQUIRE_MARK=.etcd-volume $settings"
	step "$kind: a second run completes a failed first one, with a list in place of DNS"
}

# stale NAME: create.yaml is refused while this secret differs from the members'.
stale() {
	cp -r "$dir/clone/etcd-secrets" "$dir/clone/stale"
	echo secret-marker >"$dir/clone/stale/$1"
	refuses "no current copy of /etc/etcd.*/$1" -e etcdinit_secrets=stale
	rm -r "$dir/clone/stale"
}

# refusals_beside_members: neither playbook starts a stopped member, and a rebuilt host gets only what the members have.
refusals_beside_members() {
	local name first=${machines[0]} n=${machines[2]}
	sh_on "$n" 'systemctl stop etcd'
	refuses "/var/lib/etcd/default/member contains a member's data"
	sh_on "$n" "$(block docs/recovery.md aside)"
	refuses "member.aside-.* contains a member's data"

	bare_machines "$n"
	play_command=${play_command/create.yaml/playbook.yaml} refuses 'etcd.service is not running'
	refuses "mount this host's volume first"
	sh_on "$n" 'mount --mkdir -t tmpfs volume /var/lib/etcd'
	for name in ca.crt jwt.key; do stale $name; done
	sh_on "$first" 'echo current >/etc/etcd/root-password'
	stale root-password
	sh_on "$first" 'rm /etc/etcd/root-password'
	refused_while "$first" "echo ETCDINIT_COMPRESS=zstd >>$settings" "sed -i /COMPRESS/d $settings" 'would lack ETCDINIT_COMPRESS, so'
	refused_while "$first" "echo 'max-wals: 9' >>$etcd_yaml" : "The members' etcd.yaml files differ"
	on "$n" test ! -e /usr/bin/etcdinit || fail "a refused run has installed the package"
	step "$kind: a stopped member, stale secrets and missing settings are refused"
}

# This runs from a clone, with the distribution's Ansible.
with_create_refusals() {
	ansible_dir=$(dirname "$(command -v ansible-playbook)")
	before_create 101 102 103
	play_command=${play_command/etcdinit.hosts.create/deploy\/hosts\/create.yaml}
	previews
	saw "etcd would start on etcd-3.$domain"
	refusals_on_bare_hosts
	resumed_first_run
	refusals_beside_members
}

# takes_over: the playbook adds the backups to a cluster with the example unit, and keeps its data and settings.
takes_over() {
	local config
	healthy
	put before
	sh_every "echo 'quota-backend-bytes: 3000000000' >>$etcd_yaml; echo ETCDINIT_KEEP=72 >>$settings"
	config=$(on "${machines[0]}" cat $etcd_yaml)
	plays passes "${machines[*]}"
	has before
	protects_its_data
	[ "$(on "${machines[0]}" cat $etcd_yaml)" = "$config" ] || fail "the playbook has changed etcd.yaml"
	sh_every "grep -x ETCDINIT_KEEP=72 $settings"
}

# The collection takes over clusters from v1.23.0's example, which still works with this tree's files, and from the steps by hand.
with_create_takeover() {
	local plain_root=$base_root base_root=$extra_root
	ansible_dir=$(dirname "$(command -v ansible-playbook)")
	unpack_extra_root
	before_create 111 112 113
	use_collection
	cp -r --parents deploy/systemd "$dir/clone/"
	git show $old_ansible_commit:deploy/systemd/provisioning/ansible.yaml >"$dir/clone/ansible.yaml"
	must_at_workstation "ansible-playbook -i inventory.yaml -e 'domain=$domain etcd_url=$etcd_url' ansible.yaml"
	takes_over
	step "$kind: the example's cluster is taken over"
	stop_machines

	base_root=$plain_root
	before_create 114 115 116
	use_collection
	install_by_hand $domain
	adopting takes_over
	step "$kind: a cluster from the steps by hand is taken over"
}

# provisioning.sh: the examples of deploy/systemd/provisioning on booted machines. To be sourced by run.sh.
#
# Ansible and cloud-init are installed only in those machines. One of them is the reader's workstation, which
# runs Ansible over ssh and serves the downloads.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh sets and reads the variables

examples=deploy/systemd/provisioning
workstation=80
workstation_clone=$dir/$workstation/tree/srv/etcdinit
downloads=http://192.0.2.$workstation:8000
# This differs from the examples' domain, so that their variables must work.
provisioned_domain=example.test

# provisioning_root: unpack a root with the provisioning tools into $base_root.
provisioning_root() {
	local archive
	archive=$(dirname "$root_archive")/provisioning-root-$debian.tar
	lab_root "$archive" ansible-core,python3-apt,openssh-client,openssh-server,curl,cloud-init
	mkdir "$base_root"
	tar -C "$base_root" -xpf "$archive"
	# cloud-init's services would look for a metadata service. Either line alone prevents that.
	touch "$base_root/etc/cloud/cloud-init.disabled"
	echo 'datasource_list: [None]' >"$base_root/etc/cloud/cloud.cfg.d/99-no-metadata.cfg"

	mkdir -p "$base_root/root/.ssh"
	chroot "$base_root" ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
	cp "$base_root"/root/.ssh/{id_ed25519.pub,authorized_keys}
	echo "* $(cat "$base_root/etc/ssh/ssh_host_ed25519_key.pub")" >"$base_root/root/.ssh/known_hosts"
	# pam_loginuid fails in a container that a logged-in user has started.
	sed -i /pam_loginuid/d "$base_root/etc/pam.d/sshd"
}

# start_workstation: boot it with a clone and a web server for the package, etcd's archive and the secrets.
start_workstation() {
	local machines=("$workstation")
	start_machines
	cp -r --parents deploy/systemd "$workstation_clone/"
	cp $examples/ansible.yaml "$workstation_clone/"
	cp "$dir"/older/*.deb "$workstation_clone/etcdinit.deb"
	rm -rf "$secrets"
	desk "$(block "$manual" certificates | sed "s/example.org/$provisioned_domain/")"
	cp -r "$secrets" "$workstation_clone/"
	with_tls
	tar -C "$tools" -ch etcd-3.7/{etcd,etcdctl} | gzip -1 >"$workstation_clone/etcd-linux-amd64.tar.gz"
	on $workstation systemd-run --quiet python3 -m http.server --directory /srv/etcdinit 8000
	until_ok 60 "the web server" on $workstation curl -fsSI $downloads/etcdinit.deb
}

# unprovisioned_machines N...: boot machines without etcd and etcdinit, and add their records.
unprovisioned_machines() {
	machines=("$@")
	records
	sed -i "s/example\.org/$provisioned_domain/g" "$dir/dns.conf"
	dns_down
	dns_up "$dir/dns.conf"
	start_machines
}

# play [OPTION...]: run the playbook. Its output is in $dir/play.
play() {
	command_limit=600 on $workstation env ANSIBLE_PIPELINING=1 ansible-playbook --user root \
		-e "domain=$provisioned_domain etcd_url=$downloads/etcd-linux-amd64.tar.gz" "$@" ansible.yaml </dev/null >"$dir/play" 2>&1
}
play_fail() { cat "$dir/play" >&2; fail "the playbook $*"; }
play_passes() { play -i inventory "$@" || play_fail "fails"; }

# play_refuses CAUSE [OPTION...]: the playbook fails, and its output matches the cause.
play_refuses() {
	! play -i inventory "${@:2}" || play_fail "succeeds despite: $1"
	grep -q "^\(fatal\|failed\).*$1" "$dir/play" || play_fail "does not report: $1"
}

# play_is_idle [OPTION...]: the playbook passes, and reports no change on any host.
play_is_idle() {
	play_passes "$@"
	[ "$(grep -c ' changed=0 ' "$dir/play")" = 3 ] || play_fail "changes something again"
}

# etcd_time N PROPERTY: a monotonic timestamp of etcd.service. All machines share that clock.
etcd_time() { on "$1" systemctl show etcd -P "$2TimestampMonotonic"; }

playbook_refusals() {
	! play || play_fail "succeeds without an inventory"

	cp "$dir"/etcd-server*.deb "$dir/83/tree/srv/"
	sh_on 83 'dpkg -i /srv/etcd-server*.deb; systemctl is-active etcd'
	play_refuses "Another etcd.*/lib/systemd/system/etcd.service"
	sh_on 83 'systemctl disable --now etcd; dpkg --remove etcd-server; mv /var/lib/etcd/default /var/lib/etcd/debian'

	sh_on 82 "mkdir /etc/etcd; printf 'ETCDINIT_SIZE=3\n ETCDINIT_SIZE=\"5\"' >$settings"
	play_refuses 'has ETCDINIT_SIZE=..5.., not 3'
	sh_on 82 "rm $settings; echo 'data-dir: /srv/moved' >/etc/etcd/etcd.yaml"
	play_refuses '< data-dir: /srv/moved'
	every test ! -e /usr/bin/etcdinit || fail "a refused run has installed the package"
	on 82 rm /etc/etcd/etcd.yaml

	play_refuses wrong.$provisioned_domain -e domain=wrong.$provisioned_domain
	every test ! -e /etc/etcd/etcd.yaml || fail "the playbook has written a wrong domain"
	step "Ansible: Debian's etcd, a conflicting size or data-dir, and a wrong domain each fail the run"
}

playbook_bootstrap() {
	# The first host already waits for the wrong domain, with that domain's certificate. The second has a setting of its own, and
	# the third has the size of an earlier inventory.
	sh_on 81 'rm -r /etc/etcd/tls' # The refused run has copied the keys.
	sh_on 81 "$({ block "$manual" certificates; echo cd etcd-secrets; block "$manual" configure; block "$manual" unit; } |
		sed "s/{1..5}.example.org/1.wrong.$provisioned_domain/; s/^DOMAIN=.*/DOMAIN=wrong.$provisioned_domain/; s/systemctl restart/& --no-block/")"
	sh_on 82 "umask 077; printf ETCDINIT_IF_RUNNING=replace >$settings"
	sh_on 83 "printf '%s\n' '# BEGIN etcdinit playbook' ETCDINIT_SIZE=1 '# END etcdinit playbook' >$settings"
	play_passes --forks 1 --diff
	! grep -q 'PRIVATE KEY' "$dir/play" || fail "the playbook prints the key"
	closed_to_strangers 82 "$secrets"
	sh_on 83 'etcdinit members'
	put ansible
	healthy ansible
	every sh -ec ". $settings; test \$ETCDINIT_SIZE = 3" || fail "a host lacks the size"
	sh_on 81 'grep wrong /etc/etcd/etcd.yaml.*~'
	sh_on 82 ". $settings; test \$ETCDINIT_IF_RUNNING = replace"
	[ "$(on 82 stat -c %a "$settings")" = 600 ] || fail "the playbook has changed the mode of $settings"
	step "Ansible: the corrected run boots the cluster with one fork, and keeps the hosts' settings"

	play_refuses 'discover.*--size' -e size=2 --limit 192.0.2.83
	cp "$dir"/81/tree/srv/etcdinit/etcd-secrets/* "$workstation_clone/etcd-secrets/"
	play_refuses 'ca.crt - differ'
	cp "$secrets"/* "$workstation_clone/etcd-secrets/"
	play_is_idle
	play_is_idle --check
	step "Ansible: a wrong size, another certificate, a second run and --check change nothing"
}

playbook_rolling_change() {
	local n ready
	sed -i s/:2381/:2382/ "$workstation_clone/deploy/systemd/production/etcd.yaml"

	# While the first member cannot start, a restart of another one would cost the quorum.
	sh_on 81 'systemctl stop etcd; mv /var/lib/etcd/default /var/lib/etcd/away'
	ready=$(etcd_time 82 ActiveEnter)
	play_refuses 'has an empty data directory'
	[ "$(etcd_time 82 ActiveEnter)" = "$ready" ] || fail "the playbook has restarted a member while another was down"
	sh_on 81 'mv -T /var/lib/etcd/away /var/lib/etcd/default'

	# This run changes no file, and must still make up for those restarts.
	play_passes
	every curl -fsS -o /dev/null http://127.0.0.1:2382/health || fail "a member lacks the new setting"
	for n in 82 83; do
		[ "$(etcd_time $n ActiveExit)" -gt "$(etcd_time $((n - 1)) ActiveEnter)" ] || fail "machine $n stopped before the previous one was ready"
	done
	healthy ansible
	step "Ansible: a change waits for a healthy cluster, restarts one member at a time, and keeps the key"
}

# provisioned_authentication: take the manual's steps, and put root's password where the examples find it.
provisioned_authentication() {
	desk "$(block "$manual" root-password)"
	cp "$secrets/root-password" "$workstation_clone/etcd-secrets/"
	distribute root-password
	sh_every "$(block "$manual" password)"
	must "${machines[0]}" auth
}

# rebuild N: leave a machine without etcd's data, settings and secrets. Only the delay of its replacement is set.
rebuild() {
	sh_on "$1" "systemctl disable --now etcd; rm -r /var/lib/etcd/default /etc/etcd/*; echo ETCDINIT_REPLACE_AFTER=5s >$settings"
}

playbook_rebuild() {
	provisioned_authentication
	rebuild 83
	play_passes --diff -e if_running=replace
	! grep -qFf "$secrets/root-password" "$dir/play" || fail "the playbook prints root's password"
	[ "$(on 83 stat -c %U:%G:%a /etc/etcd/root-password)" = root:etcd:640 ] || fail "root's password has another owner or mode"
	step "Ansible: a rebuilt machine joins a cluster with authentication"
}

with_playbook() {
	unprovisioned_machines 81 82 83
	printf '[etcd]\n192.0.2.[81:83]\n' >"$workstation_clone/inventory"
	playbook_refusals
	playbook_bootstrap
	playbook_rolling_change
	playbook_rebuild
	shut_down
}

# user_data_script [FILE]: the script that cloud-init makes of runcmd, with the lab's domain, downloads and secret store.
# It also fetches FILE.
user_data_script() {
	on $workstation python3 -c 'import sys; from cloudinit import util; print(util.shellify(util.load_yaml(sys.stdin.read())["runcmd"]))' <$examples/cloud-init.yaml |
		sed "s/^DOMAIN=.*/DOMAIN=$provisioned_domain/; s|https://downloads.example.org|$downloads|; s|https://github.com/[^ ]*-linux-|$downloads/etcd-linux-|" |
		sed "s|^fetch-secrets .*|curl -sS$(printf " -O $downloads/etcd-secrets/%s" ca.crt tls.crt tls.key jwt.key "$@")|"
}

# adds_only_the_size N COMMANDS: they add the size to a file without a final newline, and keep an existing size.
adds_only_the_size() {
	local restore=ETCDINIT_RESTORE_SNAPSHOT=$location/
	sh_on "$1" "printf ETCDINIT_SIZE=5 >$settings"
	sh_on "$1" "$2"
	[ "$(on "$1" cat "$settings")" = ETCDINIT_SIZE=5 ] || fail "an existing size was overridden by: $2"
	sh_on "$1" "printf $restore >$settings"
	sh_on "$1" "$2"
	[ "$(on "$1" cat "$settings")" = "$restore"$'\nETCDINIT_SIZE=3' ] || fail "the size was not added after the restore by: $2"
}

# ignition_size N: the drop-in of the Ignition example that sets the size, on a running member.
ignition_size() {
	sed '1,/name: size.conf/d; /contents:/d' $examples/butane.yaml |
		install -D -m 0644 /dev/stdin "$dir/$1/tree/etc/systemd/system/etcd.service.d/size.conf"
	sh_on "$1" "truncate -s 0 $settings; systemctl daemon-reload; systemctl restart etcd"
	sh_on "$1" "runuser -u etcd -- grep -x ETCDINIT_SIZE=3 $settings"
	adds_only_the_size "$1" 'systemctl restart etcd'
}

with_user_data() {
	local script status=0
	sh_on $workstation "unshare --net cloud-init schema --config-file $examples/cloud-init.yaml"
	script=$(user_data_script)
	[[ $script != *https://* ]] || fail "the user data downloads from another host: $script"
	unprovisioned_machines 84 85 86
	! on 84 sh -c "${script/etcd-linux/missing}" >/dev/null 2>&1 || fail "the user data continues after a failed download"
	# Without --fail, curl saves the server's error page, and succeeds.
	! on 84 sh -c "${script/etcd-secrets\/jwt.key/missing/jwt.key}" >"$dir/last" 2>&1 || fail "the user data continues without the key"
	saw 'was not fetched'
	on 84 test ! -e /etc/systemd/system/etcd.service || fail "the user data installs the unit without the key"
	every sh -c "$script" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "the user data fails"; }
	until_ok 90 "a cluster from the user data" every etcdinit members
	put user-data
	closed_to_strangers 84 "$secrets"
	[ "$(on 84 stat -c %U:%G:%a "$settings")" = root:etcd:640 ] || fail "$settings has another owner or mode"
	[ "$(on 84 find /tmp /etc -name tls.key)" = /etc/etcd/tls/tls.key ] || fail "the user data leaves a copy of the key"

	sh_on 85 'echo "# mine" | tee -a /etc/etcd/etcd.yaml >>/etc/systemd/system/etcd.service'
	adds_only_the_size 85 "$script"
	sh_on 85 'grep "# mine" /etc/etcd/etcd.yaml; grep "# mine" /etc/systemd/system/etcd.service'
	ignition_size 86
	healthy user-data

	provisioned_authentication
	rebuild 85
	sh_on 85 "echo ETCDINIT_IF_RUNNING=replace >>$settings"
	sh_on 85 "$(user_data_script root-password)"
	until_ok 180 "the rebuilt machine as a voter" on 85 etcdinit members

	sh_on 84 'etcdinit members remove etcd-3'
	on 84 etcdinit members >"$dir/last" 2>&1 || status=$?
	[ $status = 34 ] || { cat "$dir/last" >&2; fail "members exits with $status although a member is missing"; }
	every test ! -e /var/log/cloud-init.log || fail "cloud-init's services have run"
	shut_down
	step "cloud-init: the user data is valid, boots a cluster, keeps existing settings, and rebuilds a machine"
}

provisioning() {
	local base_root=$dir/provisioning-base health etcdctl srv_suffix started=$SECONDS
	provisioning_root
	start_workstation
	step "booted a workstation with $(on $workstation dpkg-query -Wf '${Package} ${Version} ' ansible-core cloud-init)"
	with_playbook
	with_user_data
	machines=("$workstation")
	shut_down
	echo "ci: the playbook and the user data have each booted a cluster; their scenarios took $((SECONDS - started)) s"
}

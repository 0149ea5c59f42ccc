# provisioning.sh: the examples of deploy/systemd/provisioning on booted machines. To be sourced by run.sh.
#
# cloud-init is installed only in those machines. One of them is the reader's workstation, which serves the downloads.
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
	lab_root "$archive" curl,cloud-init
	mkdir "$base_root"
	tar -C "$base_root" -xpf "$archive"
	# cloud-init's services would look for a metadata service. Either line alone prevents that.
	touch "$base_root/etc/cloud/cloud-init.disabled"
	echo 'datasource_list: [None]' >"$base_root/etc/cloud/cloud.cfg.d/99-no-metadata.cfg"
}

# start_workstation: boot it with a clone and a web server for the package, etcd's archive and the secrets.
start_workstation() {
	local machines=("$workstation")
	start_machines
	cp -r --parents deploy/systemd "$workstation_clone/"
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
	step "booted a workstation with cloud-init $(on $workstation dpkg-query -Wf '${Version}' cloud-init)"
	with_user_data
	machines=("$workstation")
	shut_down
	echo "ci: the user data has booted a cluster; its scenarios took $((SECONDS - started)) s"
}

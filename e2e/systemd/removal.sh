# removal.sh: what a removal does to a host whose etcd is not ours, with the built packages and Debian's
# real etcd-server. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh and lab.sh share their variables

# removal_warns N UPGRADE REMOVE: a drop-in in this machine's root runs the program. Of the two functions,
# only the second names it.
removal_warns() {
	local drop_in=/etc/systemd/system/etcd.service.d/prefix.conf
	install -D -m 0644 deploy/hosts/kubespray.conf "$dir/$1/tree$drop_in"
	"$2" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "$2 fails"; }
	! grep -F $drop_in "$dir/last" || fail "$2 warns of a removal"
	"$3" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "$3 fails"; }
	grep -qF $drop_in "$dir/last" || { cat "$dir/last" >&2; fail "$3 does not name the drop-in"; }
	rm "$dir/$1/tree$drop_in"
}

# removal_warnings N: both packages, one after the other, in the root of a machine that is not booted.
removal_warnings() {
	local n=$1 tree=$dir/$1/tree
	machine "$n"
	mount -t proc proc "$tree/proc"
	cp "$dir"/older/*.deb "$tree/srv/old.deb"
	cp "$dir"/release/*.deb "$tree/srv/new.deb"
	chroot "$tree" dpkg -i /srv/old.deb >/dev/null 2>&1 || fail "the .deb does not install"
	removal_warns "$n" upgrade_deb remove_deb
	rpm --root "$tree" --nodeps -U "$dir"/older/*.rpm >/dev/null 2>&1 || fail "the .rpm does not install"
	removal_warns "$n" upgrade_rpm remove_rpm
	step "a removal of the .deb or the .rpm names a drop-in that needs it, and an upgrade does not"
}
upgrade_deb() { chroot "$tree" dpkg -i /srv/new.deb; }
remove_deb() { chroot "$tree" dpkg --remove etcdinit; }
upgrade_rpm() { rpm --root "$tree" --nodeps -U "$dir"/release/*.rpm; }
remove_rpm() { rpm --root "$tree" --nodeps -e etcdinit; }

# unwanted_etcd_server N: a new machine has its own etcd.service, as with kubespray. Its data survives the
# page's steps, and any purge after them.
unwanted_etcd_server() {
	local n=$1 machines=("$1")
	start_machines
	install -m 0755 "$tools"/etcd-3.7/{etcd,etcdctl} "$dir/$n/tree/usr/local/bin/"
	cp "$dir"/etcd-server*.deb "$dir/$n/tree/srv/"
	printf '%s\n' '[Service]' Type=notify 'ExecStart=/usr/local/bin/etcd --data-dir /var/lib/etcd' '[Install]' WantedBy=multi-user.target \
		>"$dir/$n/tree/etc/systemd/system/etcd.service"
	sh_on "$n" 'systemctl enable --now etcd; /usr/local/bin/etcdctl put kept data'
	install_package
	sh_on "$n" 'dpkg -i /srv/etcd-server*.deb; apt-mark auto etcd-server'

	sh_on "$n" "$(block "$packages" keep-etcd-server)"
	sh_on "$n" 'apt-get -y purge --autoremove etcdinit; test -x /usr/bin/etcd'
	sh_on "$n" "$(block "$packages" remove-etcd-server)"
	sh_on "$n" 'test ! -e /usr/bin/etcd; systemctl is-active etcd'
	sh_on "$n" "apt-get -y purge '~c'"
	! on "$n" dpkg -s etcd-server >/dev/null 2>&1 || fail "the cleanup has not purged etcd-server"
	sh_on "$n" 'getent passwd etcd; systemctl is-enabled etcd; systemctl restart etcd'
	[ "$(on "$n" /usr/local/bin/etcdctl get --print-value-only kept)" = data ] || fail "the data is gone with etcd-server"
	step "an unwanted etcd-server is removed, and a later purge leaves the data"
}

#!/usr/bin/env bash
# ignition.sh: Butane translates the Ignition example, Ignition applies it to three roots, and they boot as one cluster.
# The cluster then gets authentication and backups, and one machine is rebuilt.
#
# The roots are Debian's. Two have a user etcd outside /etc/passwd, as Fedora CoreOS and Flatcar do.
# Ignition reads its configuration from a file, and runs in the lab's network.
#
# Needs root, systemd-nspawn, mmdebstrap, dnsmasq, ip, nsenter, jq, python3, curl, apt-get for Debian's Ignition,
# and the tools butane and etcd-3.7.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" = 0 ] || { echo "e2e/systemd: needs root" >&2; exit 20; }
tools=${ETCDINIT_TOOLS_DIR:-$PWD/.cache/tools}
# shellcheck source=e2e/systemd/lab.sh
. e2e/systemd/lab.sh
trap 'lab_down && rm -rf "$dir"' EXIT
ran=/dev/null # The stage systemd checks that all blocks are run.
# shellcheck source=e2e/readme.sh
. e2e/readme.sh

coreos=11 flatcar=12 without_user=13
machines=("$coreos" "$flatcar" "$without_user")
downloads=http://192.0.2.53:8000
vendor_uid=732 # libnss-extrausers ignores IDs below 500.

# serve_downloads: the reader's web server with the three programs.
serve_downloads() {
	mkdir "$dir/www"
	tools/compile -o "$dir/www/etcdinit" ./cmd/etcdinit
	cp "$tools"/etcd-3.7/{etcd,etcdctl} "$dir/www/"
	ip netns exec "$lab-53" python3 -m http.server --bind 192.0.2.53 --directory "$dir/www" 8000 >"$dir/www.log" 2>&1 &
	servers+=($!)
	until_ok 60 "the web server" ip netns exec "$lab-$coreos" curl --noproxy '*' -fsSI $downloads/etcd
}

# example [FILE]: the example, with that server and its checksums. It also fetches FILE. The shared volume stands in for
# the secret store.
example() {
	local name sum edits=()
	for name in etcdinit etcd etcdctl; do
		sum=$(sha256sum <"$dir/www/$name" | cut -d ' ' -f 1)
		edits+=(-e "\|/$name\"|s/…/$sum/")
	done
	sed "${edits[@]}" -e "s|https://downloads.example.org|$downloads|" \
		-e "s|fetch-secrets \(.*\) # EDIT|env -C /var/backups/etcd cp \1 ${1-} \"\$work\"|" deploy/systemd/provisioning/butane.yaml
}

# for_flatcar: make the changes that the example's comment asks for.
for_flatcar() { sed 's|/usr/local/bin|/opt/bin|g; s/^variant: .*/variant: flatcar/; s/^version: .*/version: 1.1.0/'; }

# for_production: make the changes that "On many machines" and "Images and instance groups" ask for. The replacement's
# delay is shorter.
for_production() {
	local settings='SNAPSHOT_LOCATION=/var/backups/etcd/snapshots\\nETCDINIT_IF_RUNNING=replace\\nETCDINIT_REPLACE_AFTER=5s'
	sed -e '/name: etcdinit-snapshot.timer/s/enabled: false/enabled: true/' \
		-e "/^  files:/a\\  - {path: /etc/etcd/etcdinit.env, mode: 0644, contents: {inline: \"$settings\"}}"
}

# in_shell N COMMANDS: run commands with the PATH of a login shell.
in_shell() { sh_on "$1" "PATH=/usr/local/bin:/opt/bin:\$PATH; cd /root; $2"; }

# add_vendor_user N: a user etcd that only NSS knows.
add_vendor_user() {
	local root=$dir/$1/tree
	dpkg-deb --fsys-tarfile "$dir"/libnss-extrausers_*.deb | tar -C "$root" -x --keep-directory-symlink
	echo "etcd:x:$vendor_uid:$vendor_uid::/var/lib/etcd:/usr/sbin/nologin" >"$root/var/lib/extrausers/passwd"
	echo "etcd:x:$vendor_uid:" >"$root/var/lib/extrausers/group"
	sed -i -E 's/^(passwd|group):.*/& extrausers/' "$root/etc/nsswitch.conf"
}

# ignite N: translate standard input, and apply it to a machine's root. The output is in $dir/ignition.log.
ignite() {
	local work
	work=$(mktemp -d "$dir/ignite-XXXXXX")
	# Debian's Ignition knows no later specification than 3.3, which has all fields of the example.
	"$tools/butane/butane" --strict --files-dir deploy/systemd | jq '.ignition.version = "3.3.0"' >"$work/etcd.ign" ||
		fail "Butane refuses the example"
	ip netns exec "$lab-$1" env -i PATH="$dir/bin:$PATH" IGNITION_CONFIG_FILE="$work/etcd.ign" IGNITION_SYSTEM_CONFIG_DIR="$work" \
		sh -ec 'for stage in fetch files; do "$@" -stage $stage; done' sh "$ignition" -platform file -root "$dir/$1/tree" \
		-log-to-stdout -config-cache "$work/cache" -state-file "$work/state" -neednet "$work/neednet" >"$dir/ignition.log" 2>&1
}
ignition_fail() { grep -E '^(INFO|CRITICAL)' "$dir/ignition.log" >&2 || true; fail "Ignition $*"; }

# ignition_refuses N CAUSE: Ignition fails on standard input, which shows that the root is as strict as the real system.
ignition_refuses() {
	! ignite "$1" || ignition_fail "succeeds despite: $2"
	grep -q "$2" "$dir/ignition.log" || ignition_fail "does not report: $2"
}

root_archive=${ETCDINIT_SYSTEMD_ROOT:-$PWD/.cache/systemd/root.tar}
lab_root "$root_archive"
mkdir "$base_root"
tar -C "$base_root" -xpf "$root_archive"
# Ignition enables units by a preset, which systemd applies only at a first boot.
echo uninitialized >"$base_root/etc/machine-id"
systemctl --quiet --root "$base_root" mask systemd-firstboot systemd-networkd systemd-networkd-wait-online

(cd "$dir" && apt-get -qq download ignition libnss-extrausers >apt.log 2>&1) ||
	{ cat "$dir/apt.log" >&2; fail "Debian's packages could not be fetched"; }
dpkg-deb -x "$dir"/ignition_*.deb "$dir/ignition"
ignition=$(find "$dir/ignition" -type f -name ignition -perm -u+x)
# That build always relabels its files for SELinux, which these roots lack.
install -D /bin/true "$dir/bin/setfiles"
echo SELINUXTYPE=targeted | install -D -m 0644 /dev/stdin "$base_root/etc/selinux/config"

lab_net "${machines[@]}"
grep -E '^(local=|host-record=|srv-host=_etcd-server)' docs/install-systemd.md >"$dir/dns.conf"
dns_up "$dir/dns.conf"
serve_downloads
for n in "${machines[@]}"; do machine "$n"; done
add_vendor_user $coreos
add_vendor_user $flatcar
mount --bind -o ro "$dir/$flatcar/tree/usr" "$dir/$flatcar/tree/usr"

ignition_refuses $coreos usermod < <(example; echo 'passwd: {users: [{name: etcd, shell: /sbin/nologin}]}')
ignition_refuses $flatcar 'read-only file system' < <(example)
rm -rf "$dir/$flatcar"/tree/etc/{etcd,sysusers.d,tmpfiles.d} # what that attempt has written

example | ignite $coreos || ignition_fail "fails beside the system's own user etcd"
example | for_flatcar | ignite $flatcar || ignition_fail "fails with a read-only /usr"
example | ignite $without_user || ignition_fail "fails without a user etcd"
cmp "$dir/$coreos/tree/etc/etcd/etcd.yaml" deploy/systemd/production/etcd.yaml
cmp "$dir/$coreos/tree/etc/systemd/system/etcd.service" deploy/systemd/exec/etcd.service

# At first, the secret store returns an error message in place of the key.
mkdir "$dir/shared"
env -C "$dir" PATH="$dir/www:$PATH" bash -ec "$(block docs/install-systemd.md certificates)" >/dev/null
cp "$dir"/etcd-secrets/{ca.crt,tls.crt,jwt.key} "$dir/shared/"
echo 'access denied' >"$dir/shared/tls.key"
for n in "${machines[@]}"; do boot "$n"; done
until_ok 120 "the failed fetch" every sh -c "journalctl -u etcd | grep 'was not fetched'"
every sh -ec 'test ! -e /etc/etcd/tls/tls.key; test "$(systemctl show etcd -P ExecMainPID)" = 0' || fail "etcd starts without its key"
cp "$dir/etcd-secrets/tls.key" "$dir/shared/"
until_ok 120 "etcd on every machine" every systemctl status etcd --full --no-pager
until_ok 60 "a healthy cluster" on $flatcar /opt/bin/etcdinit members
grep -q '3 of 3 voters are healthy' "$dir/last" || fail "not one cluster of three: $(cat "$dir/last")"
for n in $coreos $flatcar; do
	[ "$(on "$n" stat -c %u /var/lib/etcd/default/member)" = $vendor_uid ] || fail "machine $n does not use its own user etcd"
done
[ "$(on $without_user stat -c %U /var/lib/etcd/default/member)" = etcd ] || fail "the new user does not own the data"
on $without_user getent passwd etcd | grep -q nologin || fail "the new user can log in"
for n in "${machines[@]}"; do closed_to_strangers "$n" "$dir/shared"; done
rm "$dir"/shared/*
on $coreos systemctl restart etcd || fail "a restart needs the secret store"
every test -s /var/lib/etcdinit/etcdinit.prom || fail "a machine has no metrics"
step "the example has booted a cluster, on systems with and without their own user etcd"

manual=docs/install-systemd.md
env -C "$dir" bash -ec "$(block $manual root-password)"
for n in "${machines[@]}"; do
	cp "$dir/etcd-secrets/root-password" "$dir/$n/tree/root/"
	in_shell "$n" "$(block $manual password)"
done
in_shell $coreos "$(block $manual auth)"
in_shell $flatcar "$(block $manual etcdctl); etcdctl put /greeting hello"
every sh -ec 'for timer in snapshot defrag; do test "$(systemctl is-active etcdinit-$timer.timer)" = inactive; done' ||
	fail "a timer runs before the reader has enabled it"
# The vendor's user has the same UID on these two machines, so they can share a location.
for n in $coreos $flatcar; do
	in_shell "$n" "$(block docs/backup.md location)"
	in_shell "$n" "$(block $manual backups)"
	saw 'digest    right'
	in_shell "$n" 'systemctl start etcdinit-defrag || { journalctl -u etcdinit-defrag -n 30; false; }'
done
step "etcdctl, authentication, snapshots and defragmentation work as the manual says"

power_off $coreos
umount "$dir/$coreos/tree"
rm -r "${dir:?}/$coreos"
machine $coreos
add_vendor_user $coreos
cp "$dir"/etcd-secrets/{ca.crt,tls.crt,tls.key,jwt.key,root-password} "$dir/shared/"
example root-password | for_production | ignite $coreos || ignition_fail "fails with the changes for production"
boot $coreos
until_ok 180 "the rebuilt machine as a voter" \
	on $coreos sh -c '/usr/local/bin/etcdinit members || { journalctl -u etcd -n 30; false; }'
saw '3 of 3 voters are healthy'
[ "$(on $coreos stat -c %U:%G:%a /etc/etcd/root-password)" = root:etcd:640 ] || fail "root's password has another owner or mode"
every sh -c 'stat -c %U:%G:%a /etc/etcd/etcdinit.env | grep -x root:etcd:640' || fail "etcdinit.env has another owner or mode"
in_shell $coreos "$(block $manual etcdctl); etcdctl get /greeting; systemctl is-active etcdinit-snapshot.timer"
saw hello
save_by_service $coreos
echo "ci: the Ignition example has booted a cluster, saved a snapshot, and rebuilt a machine of a cluster with authentication"

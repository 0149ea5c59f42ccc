# workstation.sh: the real ansible-playbook, over ssh and sudo, and a writer beside it. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh and lab.sh share their variables

settings=/etc/etcd/etcdinit.env
drop_ins=/etc/systemd/system/etcd.service.d
released_packages=$dir/released-packages
ansible_dir= # the directory of the ansible-playbook to use
overrides=() # the options that adapt the page's command to the current cluster
play_command= # a page's command that runs a playbook
play_seconds= # how long its last run took
ansible_page=docs/ansible.md
old_ansible_commit=d78dad76562abf5a6c25ac070b8bc38c309788ec # v1.23.0, with the playbook as one file and the Ansible example
extra_root=$dir/extra-base
writer_tls=() # the writer's flags for its certificates

# build_released_packages: the packages of the latest release, unless they exist.
build_released_packages() {
	local commit
	[ ! -d "$released_packages" ] || return 0
	commit=$(cat internal/testkit/release/commit)
	mkdir "$dir/release"
	git archive "$commit" | tar -x -C "$dir/release" || fail "this checkout lacks the release $commit (git fetch --unshallow fetches it)"
	ETCDINIT_TOOLS_DIR=$tools REVISION=$commit "$dir/release/tools/packages" "$released_packages" >"$dir/last" 2>&1 ||
		{ cat "$dir/last" >&2; fail "the packages of the release cannot be built"; }
}

# unpack_extra_root: a root that also has rpm, and what the former Ansible example needs, unless it exists.
unpack_extra_root() {
	local archive=${root%-root.tar}-extra-root.tar
	[ ! -d "$extra_root" ] || return 0
	lab_root "$archive" python3,openssh-server,sudo,curl,python3-apt,rpm
	mkdir "$extra_root"
	tar -C "$extra_root" -xpf "$archive"
}

# use_packages DIR: the result of "make packages" in the reader's clone.
use_packages() { ln -sfn "$1" "$dir/clone/dist/packages"; }

# workstation GROUP: a clone with the released packages, and an inventory whose user can use sudo on the machines.
workstation() {
	local n
	build_released_packages
	rm -rf "$dir/clone"
	mkdir -p "$dir/clone"/{dist,group_vars,host_vars}
	cp -r --parents deploy/hosts "$dir/clone/"
	use_packages "$released_packages"
	play_command=$(commands playbook)
	ssh-keygen -q -t ed25519 -N '' -f "$dir/clone/key"
	echo "[$1]" >"$dir/clone/inventory"
	for n in "${machines[@]}"; do echo "host-$n ansible_host=192.0.2.$n" >>"$dir/clone/inventory"; done
	echo "* $(cat "$base_root/etc/ssh/ssh_host_ed25519_key.pub")" >"$dir/clone/known_hosts"
	: >"$dir/clone/ssh_config"
	cat >"$dir/clone/ansible.cfg" <<-END
		[defaults]
		remote_user = admin
		private_key_file = $dir/clone/key
		timeout = 60
		internal_poll_interval = 0.02
		interpreter_python = /usr/bin/python3
		[ssh_connection]
		pipelining = true
		ssh_args = -F $dir/clone/ssh_config -o IdentityAgent=none -o UserKnownHostsFile=$dir/clone/known_hosts -o ControlMaster=auto -o ControlPersist=20s
	END
	add_admin "${machines[@]}"
}

# add_admin N...: give these machines Ansible's user. pam_loginuid fails in a container that a logged-in user has started.
add_admin() {
	local machines=("$@")
	sh_every "useradd -m admin; echo 'admin ALL=NOPASSWD: ALL' >/etc/sudoers.d/admin; sed -i /pam_loginuid/d /etc/pam.d/sshd
		mkdir -m 0755 /home/admin/.ssh; echo '$(cat "$dir/clone/key.pub")' >/home/admin/.ssh/authorized_keys"
}

# at_workstation COMMANDS [ARGUMENT...]: the arguments go to the last command. The output is in $dir/last.
at_workstation() {
	ran "$1"
	timeout 1500 ip netns exec "$lab-53" env -i --default-signal=INT -C "$dir/clone" LC_ALL=C.UTF-8 HOME="$dir/clone" \
		PATH="$dir/clone/bin:$ansible_dir:/usr/bin:/bin" bash -ec "$1${2+ \"\$@\"}" bash "${@:2}" </dev/null >"$dir/last" 2>&1
}

# must_at_workstation COMMANDS: they must succeed.
must_at_workstation() { at_workstation "$1" || { cat "$dir/last" >&2; fail "$kind: this fails: $1"; }; }

# ansible_commands BLOCK, ansible_file BLOCK: commands or a YAML file from the playbooks' page.
ansible_commands() { block "$ansible_page" "$1"; }
ansible_file() { sed -n "/<!-- run: $1 -->/,/^ *\`\`\`\$/s/^   //p" $ansible_page | sed '1,2d; $d' | grep . || fail "$ansible_page has no file $1"; }

# use_collection: replace the workstation's copy of deploy/hosts with the collection, installed from Git as the page says.
use_collection() {
	local upstream=$dir/clone/upstream
	mkdir "$upstream"
	mv "$dir/clone/deploy" "$upstream/"
	must_at_workstation 'cd upstream; git init -q; git add .; git -c user.name=test -c user.email=test@example.org commit -qm test'
	ansible_file requirements | sed "s|https://[^#]*|file://$upstream|; s/COMMIT/$(git -C "$upstream" rev-parse HEAD)/" >"$dir/clone/requirements.yml"
	must_at_workstation "$(ansible_commands collection)"
	rm -rf "$upstream"
}

# play [OPTION...]: the page's command, with more options.
play() { at_workstation "$play_command" "${overrides[@]}" "$@"; }
play_fail() { cat "$dir/last" >&2; fail "$kind: the playbook $*"; }

# starts: the ID of etcd's current start, for each machine.
starts() {
	local n
	for n in "${machines[@]}"; do echo "$n $(on "$n" systemctl show etcd -P InvocationID)"; done
}

# plays STATUS 'N...' [OPTION...]: the playbook "passes" or "fails", restarts exactly these machines, and prints no secret.
plays() {
	local before begun restarted status=passes
	before=$(starts) begun=$SECONDS
	play "${@:3}" || status=fails
	play_seconds=$((SECONDS - begun))
	[ $status = "$1" ] || play_fail $status
	restarted=$(comm -13 <(echo "$before") <(starts) | cut -d ' ' -f 1 | xargs)
	[ "$restarted" = "$2" ] || play_fail "has restarted [$restarted], not [$2]"
	! grep -e secret-marker -e "$s3_secret" -e 'PRIVATE KEY' "$dir/last" || fail "$kind: the playbook prints a secret"
}

# refuses CAUSE [OPTION...]: the playbook fails with this cause, and restarts nothing.
refuses() {
	plays fails '' "${@:2}"
	grep -qE "\"(stderr|stdout|msg)\": \"([^\"]|\\\\\")*$1" "$dir/last" || play_fail "does not report: $1"
}

# refused_while N CHANGE UNDO CAUSE [OPTION...]: the playbook is refused after a change on one machine.
refused_while() {
	sh_on "$1" "$2"
	refuses "${@:4}"
	sh_on "$1" "$3"
}

# host_files: the files that the playbook may change, with the times of their last changes.
host_files() {
	local n
	for n in "${machines[@]}"; do
		on "$n" find /etc/etcd /etc/systemd/system /usr/bin/etcdinit /var/cache/etcdinit.{deb,rpm} -printf '%p %C@\n' 2>&1 | sort || true
	done
}

# previews [OPTION...]: --check passes, and changes no file.
previews() {
	local before
	before=$(host_files)
	plays passes '' --check --diff "$@"
	diff <(echo "$before") <(host_files) || play_fail "changes files with --check"
}

# is_idle: a run reports no change, and makes none.
is_idle() {
	local before
	before=$(host_files)
	plays passes ''
	step "$kind: an idle run takes $play_seconds s"
	[ "$(grep -c ' changed=0 ' "$dir/last")" = ${#machines[@]} ] || play_fail "reports a change in a second run"
	diff <(echo "$before") <(host_files) || play_fail "changes files in a second run"
}

# writer_ctl ARGUMENT...: etcdctl as a client outside the machines, which knows all members.
writer_ctl() {
	ip netns exec "$lab-53" env -i "$tools/etcd-3.6/etcdctl" --endpoints "$(printf 'https://192.0.2.%s:2379\n' "${machines[@]}" | paste -sd ,)" \
		"${writer_tls[@]}" "$@"
}

# start_writer [FLAG...]: write keys until stop_writer, and record those that etcd has acknowledged. By default, it has a member's certificate.
start_writer() {
	writer_tls=("$@")
	if [ $# = 0 ]; then
		cp "$dir/${machines[0]}/tree${tls[3]}" "$dir/${machines[0]}/tree${tls[5]}" "$dir/clone/"
		writer_tls=(--cacert "$dir/ca.pem" --cert "$dir/clone/member.pem" --key "$dir/clone/member-key.pem")
	fi
	: >"$dir/acknowledged"
	(
		trap - EXIT
		for ((i = 0; ; i++)); do
			! writer_ctl put "/app/written/$i" x >/dev/null 2>&1 || echo "/app/written/$i" >>"$dir/acknowledged"
			sleep 1
		done
	) &
	servers+=($!)
}

# stop_writer: every member has every acknowledged key.
stop_writer() {
	local n lost
	kill "${servers[-1]}"
	wait "${servers[-1]}" || true
	unset 'servers[-1]'
	[ "$(wc -l <"$dir/acknowledged")" -ge 20 ] || fail "the writer has hardly written"
	for n in "${machines[@]}"; do
		lost=$(comm -23 <(sort "$dir/acknowledged") <(ctl "$n" get --prefix --keys-only /app/written/ | sort))
		[ -z "$lost" ] || fail "machine $n has lost these writes: $lost"
	done
	step "$kind: all $(wc -l <"$dir/acknowledged") acknowledged writes are on every member"
}

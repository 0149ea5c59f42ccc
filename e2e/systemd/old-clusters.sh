# old-clusters.sh: clusters from the quick start and the production example of v1.19.0 get the current package.
# To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh sets and reads the variables

# v1.19.0, the last version whose manual had two installations.
old_commit=973ee9dbcdc4ad3cc4931775421609c5a9e4cb79
old_tree=$dir/old-tree
old_manual=$old_tree/docs/install-systemd.md

# old_install: remove any cluster, and install the old package.
old_install() {
	clear_machines
	install_from "$old_tree/dist/packages"
	sh_on "${machines[0]}" 'etcdinit version | grep -F v1.19.0'
	srv_suffix=-ssl health='etcdinit members'
	records
}

# old_upgrade KEY: install the current package and restart the members, without any other step.
old_upgrade() {
	put "$1"
	install_from "$dir/release"
	restart_in_turn
	sh_on "${machines[0]}" "etcdinit version | grep -F v$release"
	healthy "$1"
}

old_quick_start() {
	local secrets=$old_tree
	old_install
	env -C "$old_tree" sh -ec "$(block "$old_manual" quick-certificate)" 2>/dev/null
	distribute tls.crt tls.key
	etcdctl=(sh -ec "$(block "$old_manual" quick-etcdctl)"'; exec etcdctl "$@"' sh)
	set_up exec "$old_manual"
	old_upgrade quick-start
	set_up exec "$old_manual" # A user's copy of that step now installs the current package's files.
	healthy quick-start
	step "v1.19.0's quick start: upgraded, and its steps can be repeated"
}

# adopt_the_layout: after old_quick_start, the changelog's steps for hosts with one self-signed certificate.
adopt_the_layout() {
	local n
	certificates
	for n in "${machines[@]}"; do
		cp "$secrets/jwt.key" "$dir/$n/tree/srv/etcdinit/"
		sh_on "$n" 'mv /etc/etcd/etcd.yaml /etc/etcd/etcd.yaml.old; cp /etc/etcd/tls.crt /etc/etcd/tls.key .; cp tls.crt ca.crt'
		must "$n" configure
		must "$n" unit
		all_healthy "$n"
		install_openssl "$n"
	done
	trust_new_ca
	distrust_old_ca
	opens_no_port "$old_tree/tls"
	healthy quick-start
	step "v1.19.0's quick start: moved to the manual's files and a new CA"
}

old_production() {
	local n first=${machines[0]} secrets=$old_tree/etcd-secrets
	old_install
	env -C "$old_tree" sh -ec "$(block "$old_manual" certificates)" 2>/dev/null
	distribute ca.crt tls.crt tls.key jwt.key root-password app.crt app.key
	etcdctl=(sh -ec "$(block "$old_manual" etcdctl)"'; exec etcdctl "$@"' sh)
	set_up configure "$old_manual" >/dev/null
	must "$first" location "$old_manual"
	set_up first-start "$old_manual"
	must "$first" auth "$old_manual"
	sh_on "$first" "$(block "$old_manual" etcdctl; block "$old_manual" users)"
	for n in "${machines[@]}"; do must "$n" backups "$old_manual"; done
	old_upgrade production
	must "$first" save "$backup"

	# The current steps for a new name work with the old CA, so the old client keeps its certificate.
	desk "cd $old_tree; $(block "$operations" member-names)"
	distribute tls.crt tls.key
	for n in "${machines[@]}"; do install_openssl "$n"; done
	set_up certificate "$operations" >/dev/null
	healthy production
	must "$first" client
	step "v1.19.0's production example: upgraded, saved, and given a certificate from its own CA"
}

old_clusters() {
	if ! git cat-file -e $old_commit 2>/dev/null; then
		echo "ci: a shallow clone lacks v1.19.0: the upgrade of its clusters was not tested"
		return
	fi
	mkdir "$old_tree"
	git archive $old_commit | tar -C "$old_tree" -x
	ETCDINIT_TOOLS_DIR=$tools make -C "$old_tree" packages >"$dir/packages.log" 2>&1 ||
		{ cat "$dir/packages.log" >&2; fail "the packages of v1.19.0 cannot be built"; }
	old_quick_start
	adopt_the_layout
	old_production
	clear_machines
	rm -r "$old_tree"
}

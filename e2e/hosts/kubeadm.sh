# kubeadm.sh: three control plane nodes for run.sh. The real kubeadm writes the certificates and the
# manifests, and each machine runs its static pod under a real kubelet, without an API server. procedures.sh
# shares the images and the preparation of a node. To be sourced.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh and lab.sh share their variables

kubernetes_version='' pause_image='' # build_images sets them
declare -A manifests # machine → its manifest before a loss

name_of() { echo "cp-$(($1 - 40))"; }
peer_of() { echo "$(name_of "$1")=https://192.0.2.$1:2380"; }

# kubeadm_on N PHASE [EXTRA-ARGS [PATCHES]]: run a phase of kubeadm init, which also writes the manifest
# of an upgrade. EXTRA-ARGS give etcd the list and the state of a join.
kubeadm_on() {
	cat >"$dir/$1/tree/srv/kubeadm.yaml" <<-END
		apiVersion: kubeadm.k8s.io/v1beta4
		kind: InitConfiguration
		localAPIEndpoint: {advertiseAddress: 192.0.2.$1}
		nodeRegistration: {name: $(name_of "$1"), criSocket: "unix:///run/containerd/containerd.sock"}
		patches: {directory: "${4-}"}
		---
		apiVersion: kubeadm.k8s.io/v1beta4
		kind: ClusterConfiguration
		kubernetesVersion: $kubernetes_version
		imageRepository: localhost
		etcd: {local: {extraArgs: [${3-}]}}
	END
	sh_on "$1" "kubeadm init phase $2 --config /srv/kubeadm.yaml"
}

# build_images: the images of the pods, under the names that kubeadm asks for.
build_images() {
	# conda-forge's programs need no library, but the dynamic loader.
	local image name program loader=/lib64/ld-linux-x86-64.so.2
	[ ! -d "$dir/images" ] || return 0
	mkdir "$dir/images"
	CGO_ENABLED=0 go build -trimpath -o "$dir/images/" ./e2e/kubernetes/archive ./e2e/kubernetes/pause
	kubernetes_version=$("$tools/kubeadm/kubeadm" version -o short)
	for image in $("$tools/kubeadm/kubeadm" config images list --kubernetes-version "$kubernetes_version" --image-repository localhost); do
		name=$(basename "${image%:*}")
		case $name in
		kube-proxy | coredns) continue ;;
		pause) program=$dir/images/pause pause_image=$image ;;
		etcd) program=$tools/etcd-3.6/etcd ;;
		*) program=$tools/kubeadm/$name ;;
		esac
		"$dir/images/archive" "$image" "$dir/images/$name.tar" "/usr/local/bin/$name" "$program=/usr/local/bin/$name" "$loader=$loader"
	done
}

# kubelet_settings: what a kubelet needs to run on one of these machines.
kubelet_settings() {
	cat <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		staticPodPath: /etc/kubernetes/manifests
		fileCheckFrequency: 2s
		failCgroupV1: false
		cgroupDriver: cgroupfs
		cgroupsPerQOS: false
		enforceNodeAllocatable: [none]
		failSwapOn: false
		localStorageCapacityIsolation: false
		evictionHard: {memory.available: 100Mi}
		imageGCHighThresholdPercent: 100
		makeIPTablesUtilChains: false
	END
}

# prepare_node N IMAGE...: Kubernetes' programs, and a containerd with these images, which ends with the
# machine. It is no unit, because a service of the machine may not create containers.
prepare_node() {
	local setting image tree=$dir/$1/tree
	install -m 0755 "$tools"/kubeadm/{kubeadm,kubelet,kubectl} "$(command -v containerd)" "$(command -v containerd-shim-runc-v2)" \
		"$(command -v ctr)" "$(command -v runc)" "$tree/usr/bin/"
	cat >"$tree/srv/containerd.toml" <<-END
		version = 2
		[plugins."io.containerd.grpc.v1.cri"]
		  sandbox_image = "$pause_image"
		  restrict_oom_score_adj = true
	END
	# The kubelet would change these settings for the whole test host, so it gets files with its values.
	for setting in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1; do
		sh_on "$1" "file=\$(mktemp -p /run); echo ${setting#*=} >\$file; mount --bind \$file /proc/sys/${setting%=*}"
	done
	# The pods need cgroups of their own, which lab_down removes.
	sh_on "$1" 'for tree in /sys/fs/cgroup/*/; do mount -o remount,bind,rw "$tree"; done'
	# An overlay cannot be the upper layer of another one. The kubelet insists on a kernel log.
	sh_on "$1" 'mkdir -p /var/lib/containerd /etc/kubernetes/manifests; mount -t tmpfs tmpfs /var/lib/containerd; ln -s /dev/null /dev/kmsg
setsid -f containerd -c /srv/containerd.toml >/srv/containerd.log 2>&1'
	until_ok 30 containerd on "$1" ctr version
	for image in pause "${@:2}"; do sh_on "$1" 'ctr -n k8s.io images import -' <"$dir/images/$image.tar"; done
}

# add_kubelet N: a kubelet that needs no API server. It is not started.
add_kubelet() {
	prepare_node "$1" etcd
	{
		kubelet_settings
		printf '%s\n' 'enableServer: false' 'authentication: {webhook: {enabled: false}}' 'authorization: {mode: AlwaysAllow}' "cgroupRoot: /$lab-$1"
	} >"$dir/$1/tree/srv/kubelet.yaml"
	cat >"$dir/$1/tree/etc/systemd/system/kubelet.service" <<-END
		[Service]
		ExecStart=/usr/bin/kubelet -v=2 --config /srv/kubelet.yaml --hostname-override $(name_of "$1") \$API_FLAG
		StandardOutput=truncate:/srv/kubelet.log
		[Install]
		WantedBy=multi-user.target
	END
	sh_on "$1" 'systemctl daemon-reload'
}

# boot_without_api N...: boot them with kubelets that wait for their node's API server, as kubeadm's do. None runs.
boot_without_api() {
	local n
	for n in "$@"; do
		cat >"$dir/$n/tree/srv/kubeconfig" <<-END
			current-context: node
			contexts: [{name: node, context: {cluster: node}}]
			clusters: [{name: node, cluster: {server: "https://192.0.2.$n:6443"}}]
		END
		boot "$n"
	done
	for n in "$@"; do
		until_ok 90 "the boot of machine $n" on "$n" systemctl is-active multi-user.target
		prepare_node "$n" etcd
		sh_on "$n" 'systemctl set-environment API_FLAG=--kubeconfig=/srv/kubeconfig; systemctl start kubelet'
	done
	for n in "$@"; do until_ok 120 "the pod on machine $n" on "$n" sh -c 'ctr -n k8s.io containers ls | grep localhost/etcd'; done
}

# stop_ignored_pods N...: their kubelets have seen the changed manifest, and keep the old pod. The page's block stops it.
stop_ignored_pods() {
	local n
	for n in "$@"; do
		until_ok 60 "the refusal of the kubelet on machine $n" on "$n" grep "skipping delete because sources aren't ready" /srv/kubelet.log
		sh_on "$n" "$(commands kubelet)"
		[ ! -s "$dir/last" ] || fail "machine $n: the block for the kubelet prints: $(cat "$dir/last")"
	done
}

# add_neighbour N: another static pod in kube-system whose container is named etcd.
add_neighbour() {
	cat >"$dir/$1/tree/etc/kubernetes/manifests/events.yaml" <<-END
		apiVersion: v1
		kind: Pod
		metadata: {name: etcd-events, namespace: kube-system}
		spec: {hostNetwork: true, containers: [{name: etcd, image: "$pause_image"}]}
	END
}

# neighbour_container N: the ID of that container, if it runs.
neighbour_container() {
	local filter='labels."io.kubernetes.container.name"==etcd,labels."io.kubernetes.pod.name"~=events'
	on "$1" ctr -n k8s.io tasks ls -q | grep -Fx "$(on "$1" ctr -n k8s.io containers ls -q "$filter")"
}

# api_returns N...: their kubelets follow the manifests again, as they do once they have reached an API server.
api_returns() {
	local n
	for n in "$@"; do sh_on "$n" 'systemctl unset-environment API_FLAG; systemctl restart kubelet'; done
}

# control_plane: one node after kubeadm init, and two that have joined as learners.
control_plane() {
	local n phase list='' id first=${machines[0]} pki=/etc/kubernetes/pki/etcd
	tls=(--cacert "$pki/ca.crt" --cert "$pki/healthcheck-client.crt" --key "$pki/healthcheck-client.key")
	kubeadm_on "$first" 'certs etcd-ca'
	for n in "${machines[@]}"; do
		[ "$n" = "$first" ] || install -D -m 0600 -t "$dir/$n/tree$pki" "$dir/$first/tree$pki"/ca.{crt,key}
		for phase in server peer healthcheck-client; do kubeadm_on "$n" "certs etcd-$phase"; done
		list+=",$(peer_of "$n")"
		if [ "$n" = "$first" ]; then
			kubeadm_on "$n" 'etcd local'
		else
			until_ok 60 "a learner" ctl "$first" member add "$(name_of "$n")" --learner --peer-urls "https://192.0.2.$n:2380"
			id=$(awk '$1 == "Member" { print $2 }' "$dir/last")
			kubeadm_on "$n" 'etcd local' "{name: initial-cluster, value: '${list#,}'}, {name: initial-cluster-state, value: existing}"
			until_ok 120 "the promotion" ctl "$first" member promote "$id"
		fi
		until_ok 120 "etcd on machine $n" ctl "$n" endpoint health
	done
}

# pod_processes N: the files /proc/PID/comm of etcd and etcdinit, without the services that a timer has started.
pod_processes() {
	on "$1" sh -c 'for comm in $(grep -lxE "etcd|etcdinit" /proc/[0-9]*/comm); do
		grep -q "/etcdinit-.*\.service" "${comm%/comm}/cgroup" || echo "$comm"
	done | grep .'
}

# no_etcd N: the kubelet has stopped the pod.
no_etcd() { ! pod_processes "$1"; }

# has_prefix N: the manifest runs etcdinit, and can never start an empty cluster.
has_prefix() {
	sh_on "$1" 'cat /etc/kubernetes/manifests/etcd.yaml'
	saw '- /usr/bin/etcdinit'
	saw --initial-cluster-state=existing
}

# lose_disks N...: these nodes come back with an empty data directory.
lose_disks() {
	local n
	stop_pods "$@"
	for n in "$@"; do sh_on "$n" 'find /var/lib/etcd -mindepth 1 -delete; mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/'; done
}

# rewritten N COMMAND...: run a command that changes the manifest, and wait for the new pod.
rewritten() {
	local n=$1 before pid='grep -lx etcd /proc/[0-9]*/comm'
	shift
	before=$(on "$n" sh -c "$pid" 2>/dev/null || true)
	"$@"
	until_ok 180 "a new pod on machine $n" on "$n" sh -c "$pid | grep -vxF '$before'"
	healthy
}

# before_the_loss KEY: save a snapshot with this key, and make a write that it lacks. It sets $snapshot, $old_cluster and $manifests.
before_the_loss() {
	local n
	save "$1"
	sh_on "${machines[0]}" 'etcdinit snapshot status'
	snapshot=$(awk '$1 == "snapshot" { print $2 }' "$dir/last")
	put discarded
	old_cluster=$(cluster_id "${machines[0]}")
	for n in "${machines[@]}"; do manifests[$n]=$(cat "$dir/$n/tree/etc/kubernetes/manifests/etcd.yaml"); done
}

# restore_on_hosts [SNAPSHOT [FLAG]]: the page's restore on all machines, with this value and this flag. Each logs $snapshot.
restore_on_hosts() {
	local restore
	restore=$(commands restore)
	[ -z "${1-}" ] || restore=$(sed "s|^SNAPSHOT=.*|SNAPSHOT=$1|" <<<"$restore")
	sh_every "${restore/etcdinit init/etcdinit init${2:+ $2}}"
	[ "$(grep -cF "the cluster starts with the content of the snapshot $snapshot" "$dir/last")" -ge ${#machines[@]} ] ||
		{ cat "$dir/last" >&2; fail "not every machine has restored $snapshot"; }
}

# restored KEY: the page's verification. A new cluster serves the snapshot's data, and no manifest has changed.
restored() {
	local n
	for n in "${machines[@]}"; do
		voters "$n" ${#machines[@]}
		[ "$(cat "$dir/$n/tree/etc/kubernetes/manifests/etcd.yaml")" = "${manifests[$n]}" ] || fail "the manifest of machine $n has changed"
	done
	has "$1"
	[ -z "$(ctl "$n" get discarded)" ] || fail "the write after the snapshot is back"
	[ "$(cluster_id "$n")" != "$old_cluster" ] || fail "the restored cluster has the old ID"
	sh_on "$n" 'etcdinit snapshot save'
}

# new_volumes: every machine gets an empty data volume.
new_volumes() { sh_every 'mkdir -p /var/lib/etcd; mount -t tmpfs volume /var/lib/etcd'; }

# all_disks KEY [FILE]: the nodes wait with empty disks, until the page's commands restore the newest snapshot, or its copy in FILE.
all_disks() {
	local n
	before_the_loss "$1"
	if [ -n "${2-}" ]; then
		sh_every "cp $snapshot $2"
		snapshot=$2
	fi
	stop_pods "${machines[@]}"
	sh_every 'find /var/lib/etcd -mindepth 1 -delete; rm -f /var/log/pods/*/etcd/*.log; mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/'
	for n in "${machines[@]}"; do until_ok 120 "the wait for the reader on machine $n" shows "$n" log manual://; done
	sh_every 'test ! -e /var/lib/etcd/member'
	sh_every "$(commands restore-stop)"
	restore_on_hosts "${2-}"
	restored "$1"
	for n in "${machines[@]}"; do
		runs_with "$n" ETCDINIT_RESTORE_SNAPSHOT=manual:// || fail "machine $n would restore automatically"
	done
}

# over_unusable_data: after a power cut, every node boots with a damaged WAL. The page ends by deleting that data.
over_unusable_data() {
	local n wal
	before_the_loss before-the-damage
	refused "${machines[0]}" "$(recovery_commands aside)" # etcd is running.
	power_off "${machines[@]}"
	for n in "${machines[@]}"; do
		rm -f "$dir/$n"/tree/var/log/pods/*/etcd/*.log
		for wal in "$dir/$n"/tree/var/lib/etcd/member/wal/*.wal; do
			printf 'no valid record' | dd of="$wal" bs=1 seek=40 conv=notrunc status=none
		done
	done
	boot_without_api "${machines[@]}"
	for n in "${machines[@]}"; do until_ok 120 "the refusal of machine $n" shows "$n" log damaged; done

	sh_on "$n" 'etcdinit snapshot status'
	saw "$snapshot"
	sh_every "$(commands restore-stop)"
	stop_ignored_pods "${machines[@]}"
	for n in "${machines[@]}"; do until_ok 120 "the end of the pod on machine $n" no_etcd "$n"; done
	sh_every "$(recovery_commands aside)"
	restore_on_hosts "$snapshot"
	restored before-the-damage
	sh_every 'test -s /var/lib/etcd/member.aside-*/member/snap/db'
	delete_old_data
	api_returns "${machines[@]}"
}

# on_new_nodes: all machines are lost. New ones get the reader's backup of the settings, and restore an encrypted snapshot from S3.
on_new_nodes() {
	local n
	before_the_loss before-the-new-nodes
	power_off "${machines[@]}"
	for n in "${machines[@]}"; do
		tar -C "$dir/$n/tree" --numeric-owner --warning=no-file-ignored -cf "$dir/settings-$n.tar" etc/kubernetes etc/etcd var/lib/kubelet
		umount "$dir/$n/tree"
		rm -rf "${dir:?}/$n"
	done
	new_machines
	for n in "${machines[@]}"; do add_kubelet "$n"; done
	install_package
	for n in "${machines[@]}"; do sh_on "$n" 'tar -C / -xpf -' <"$dir/settings-$n.tar"; done

	sh_every "$(commands restore-stop)"
	new_volumes
	restore_on_hosts "$bucket"
	sh_every "$(from_section 'Restore on new nodes' '^systemctl ')"
	restored before-the-new-nodes
	for n in "${machines[@]}"; do sh_on "$n" "$(root_backups | tail -n +4)"; done # With S3, the page skips three lines.
	sh_every 'systemctl disable kubelet' # After a boot, it must wait for prepare_node.
}

# without_a_lost_node: after a power cut, two nodes boot with new disks, and the third is gone.
without_a_lost_node() {
	local lost flag remove
	lost=$(name_of "${machines[2]}")
	flag=$(from_section 'Restore without a lost node' '^--without')
	remove=$(from_section 'Restore without a lost node' ' remove ')
	before_the_loss before-the-lost-node
	power_off "${machines[@]}"
	machines=("${machines[@]:0:2}")
	boot_without_api "${machines[@]}"

	sh_every "$(commands restore-stop)"
	stop_ignored_pods "${machines[@]}"
	new_volumes
	restore_on_hosts "$bucket" "${flag/NAME/$lost}"
	until_ok 180 "the removal of the lost node" on "${machines[0]}" sh -ec "${remove/NAME/$lost}"
	restored before-the-lost-node
	api_returns "${machines[@]}"
}

# newest_forecast N: the page shows the current pod's forecast, although an earlier pod's log has a later name.
newest_forecast() {
	sh_on "$1" "old=/var/log/pods/kube-system_etcd-$(name_of "$1")_zz; mkdir -p \$old/etcd
echo '2020-01-01T00:00:00Z stderr F if all disks are lost: outdated' >\$old/etcd/0.log
$(commands forecast); rm -rf \$old"
	[[ $(tail -n 1 "$dir/last") == *'wait, then stop (34)'* ]] || fail "the forecast ends with: $(tail -n 1 "$dir/last")"
}

# stops_for_a_newer_snapshot DRY-RUN: the recovery reads the location in etcdinit.env, although it is given the moved manifest.
# The copy's name stands for a snapshot with later writes.
stops_for_a_newer_snapshot() {
	local newest
	newest=$(basename -a "$dir"/shared/snapshots/etcd-* | tail -n 1)
	install -D "$dir/shared/snapshots/$newest" "$dir/shared/other/${newest%.db}000.db"
	sh_every 'echo SNAPSHOT_LOCATION=/var/backups/etcd/other >>/etc/etcd/etcdinit.env'
	! every sh -ec "$1" >"$dir/last" 2>&1 || fail "the dry run offers data that is older than a snapshot"
	saw "other/${newest%.db}000.db"
	sh_every "sed -i '\$d' /etc/etcd/etcdinit.env"
}

# stays_out N: a node whose member was removed keeps its data, and does not join again when the kubelet restarts its pod.
stays_out() {
	until_ok 60 "the removal" on "${machines[0]}" etcdinit members remove "$(name_of "$1")"
	until_ok 180 "the refusal of the removed node" on "$1" sh -c "$(commands log) | grep 'etcdinit: .*removed'"
	[ "$(ctl "${machines[0]}" member list | wc -l)" = $((${#machines[@]} - 1)) ] || fail "the removed node has joined again"
	sh_on "$1" 'test -s /var/lib/etcd/member/snap/db'
}

# added_again N: a removed node rejoins the only remaining voter.
added_again() {
	local move first=${machines[0]}
	on_page 'MIN_VOTERS=1'
	put after-the-removal
	stop_pods "$1"
	sh_on "$1" "sed -i 's|--initial-cluster=.*|--initial-cluster=$(peer_of "$first"),$(peer_of "$1")|' /etc/kubernetes/etcd.yaml"
	move=$(block "$page" failed-upgrade | sed "s/^OTHER=[^ ]*/OTHER=192.0.2.$first/")
	refused "$1" "$move" # A cluster of one can also be a node that has lost its disk.
	sh_on "$1" "${move/MIN_VOTERS=2/MIN_VOTERS=1}"
	until_ok 180 "the promotion of machine $1" on "$1" sh -c "etcdinit members | grep '2 of 2 voters'"
	has after-the-removal
}

# lost_quorum: after a power cut, two nodes boot with new disks. The page's commands keep a write that no snapshot has.
lost_quorum() {
	local n old newest dry_run neighbour first=${machines[0]}
	save before-the-power-cut
	put unsaved
	power_off "${machines[@]}"
	for n in "${machines[@]:1}"; do find "$dir/$n/tree/var/lib/etcd" -mindepth 1 -delete; done
	add_neighbour "$first"
	boot_without_api "${machines[@]}"
	until_ok 120 "the neighbour" neighbour_container "$first"
	neighbour=$(cat "$dir/last")
	for n in "${machines[@]}"; do until_ok 120 "the peer port of machine $n" on "$n" sh -c "ss -Hltn 'sport = :2380' | grep ."; done
	sh_every "$(block "$page" stop)"
	stop_ignored_pods "${machines[@]}"
	for n in "${machines[@]}"; do until_ok 120 "the end of the pod on machine $n" no_etcd "$n"; done
	dry_run=$(block "$page" dry-run)
	stops_for_a_newer_snapshot "$dry_run"
	sh_every "$dry_run"
	saw_as_on_page 'no data'
	read -r _ old _ newest < <(grep -oE -- '--old-cluster [0-9a-f]+ --at-least [0-9/]+' "$dir/last") || fail "the dry run names no cluster"
	ran "$(block "$page" rebirth)"
	# The page runs this in the shell of the dry run, which has its variables.
	sh_every "$(grep -v '^etcdinit ' <<<"$dry_run"; block "$page" rebirth | sed "s|OLD-CLUSTER-ID|$old|; s|TERM/ENTRY|$newest|")"
	saw_as_on_page 'now start etcd here'
	sh_every "$(block "$page" resume)"
	healthy
	has unsaved
	[ "$(neighbour_container "$first")" = "$neighbour" ] || fail "the recovery has stopped another etcd"
	rm "$dir/$first/tree/etc/kubernetes/manifests/events.yaml"
	api_returns "${machines[@]}"
}

# stop_pods N...: move the manifests out, and wait for etcd's end.
stop_pods() {
	local n
	for n in "$@"; do sh_on "$n" 'mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/etcd.yaml'; done
	for n in "$@"; do until_ok 120 "the end of the pod on machine $n" no_etcd "$n"; done
}

# unpatched_keeps_its_data N: stock etcd would start empty, so the block for a failed upgrade must not move its data.
unpatched_keeps_its_data() {
	stop_pods "$1"
	refused "$1" "$(block "$page" failed-upgrade)"
	sh_on "$1" 'test -d /var/lib/etcd/member; mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/'
	healthy
}

# await_restore: every node logs that it has restored the chosen snapshot.
await_restore() {
	local n
	for n in "${machines[@]}"; do
		until_ok 180 "the restore on machine $n" shows "$n" progress "restored $snapshot.keep"
		saw_as_on_page 'in place, as the new cluster'
	done
}

# go_back_from_s3: the page's test of the restore, with a mark, S3, encryption and the automatic restore. The reader gives up once.
go_back_from_s3() {
	local n setting request first=${machines[0]}
	s3_with_encryption
	for setting in ETCDINIT_REQUIRE_MARK AWS_SHARED_CREDENTIALS_FILE ETCDINIT_AGE_IDENTITY_FILE; do
		setting=$(grep -oE -- "- \{name: $setting, [^}]*\}" "$page")
		sh_every "sed -i 's|^    env:|&\n    $setting|' /etc/kubernetes/patches/etcd-settings*"
	done
	sh_every "touch /var/lib/etcd/.etcd-volume
sed -i 's|^    env:|&\n    - {name: AWS_ENDPOINT_URL, value: \"$endpoint\"}|; s|manual://|$bucket|' /etc/kubernetes/patches/etcd-settings*"
	for n in "${machines[@]}"; do rewritten "$n" sh_on "$n" "$(block "$page" settings)"; done
	choose_snapshot
	request=$(filled "$(commands request)")
	refused_everywhere "${request/.keep/.mistyped}"

	sh_on "${machines[1]}" "$request"
	until_ok 180 "the check of the snapshot" shows "${machines[1]}" progress "ready to restore $snapshot.keep"
	rewritten "${machines[1]}" sh_on "${machines[1]}" "$(commands remove-request)"
	has discarded

	sh_on "$first" "$request"
	until_ok 180 "the check of the snapshot" shows "$first" progress "ready to restore $snapshot.keep"
	on_page 'ready to restore'
	for n in "${machines[@]:1}"; do sh_on "$n" "$request"; done
	await_restore
	went_back only-in-s3

	put after-the-restore
	rewritten "$first" sh_on "$first" "$request"
	until_ok 30 "the warning of the old ID" shows "$first" progress 'is ignored'
	for n in "${machines[@]}"; do
		rewritten "$n" sh_on "$n" "$(commands remove-request)"
		until_ok 30 "the forecast of machine $n" shows "$n" forecast "restore from $bucket"
	done
	# kubectl prints nothing if nothing changes, which must not empty the manifest.
	on "$first" bash -c "$(commands remove-request)" || true
	has_prefix "$first"
	has after-the-restore
}

# late_volume: the pods start before the hosts mount the marked data volumes, and must then find their data.
late_volume() {
	local n id
	local -A waiting
	put before-the-late-mount
	id=$(cluster_id "${machines[0]}")
	stop_pods "${machines[@]}"
	sh_every 'mv /var/lib/etcd /srv/volume; mkdir -m 0700 /var/lib/etcd; mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/'
	for n in "${machines[@]}"; do
		until_ok 120 "the wait for the volume on machine $n" shows "$n" log 'there is no file .etcd-volume'
		waiting[$n]=$(pod_processes "$n")
	done
	sh_every 'mount --bind /srv/volume /var/lib/etcd'
	# A new container would see the volume anyway, so the process that has waited must become etcd.
	for n in "${machines[@]}"; do until_ok 60 "the start on the late volume of machine $n" on "$n" grep -x etcd "${waiting[$n]}"; done
	healthy
	has before-the-late-mount
	[ "$(cluster_id "$n")" = "$id" ] || fail "the cluster on the late volumes has another ID"
}

with_kubeadm() {
	local n id first=41
	build_images
	start_machines 41 42 43
	for n in "${machines[@]}"; do add_kubelet "$n"; done
	sh_every 'systemctl start kubelet'
	control_plane
	before_the_prefix /etc/kubernetes/manifests/etcd.yaml

	sh_every "$(block "$page" patch)"
	for n in "${machines[@]}"; do
		rewritten "$n" sh_on "$n" "$(block "$page" prefix)"
		forecast "$n"
	done
	newest_forecast $first
	! on $first sh -ec "$(block "$page" prefix)" 2>/dev/null || [ "$(grep -c -- '- exec$' "$dir/$first/tree/etc/kubernetes/manifests/etcd.yaml")" = 1 ] ||
		fail "the prefix was applied twice"
	has before
	step "$kind: adopted, one node at a time"
	alerts /etc/kubernetes/manifests/etcd.yaml

	# The first node lists only itself.
	id=$(member_id $first)
	lose_disks $first
	until_ok 120 "a readable wait" shows $first log --replace-after
	sh_on $first "sed -i 's/^    env:/&\n    - {name: ETCDINIT_REPLACE_AFTER, value: 5s}/' /etc/kubernetes/patches/etcd-settings*"
	rewritten $first sh_on $first "$(block "$page" settings)"
	has before
	[ "$(member_id $first)" != "$id" ] || fail "the member is back under its old ID"
	step "$kind: a lost disk is replaced"
	id=$(member_id $first)
	stop_pods $first 43
	refused $first "$(block "$page" failed-upgrade)" # The remaining member has no quorum.
	sh_on 43 'mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/'
	until_ok 120 "the quorum" ctl 43 endpoint health
	rewritten $first sh_on $first "$(block "$page" failed-upgrade)"
	refused $first "$(block "$page" failed-upgrade)"
	has before
	[ "$(member_id $first)" != "$id" ] || fail "the member is back under its old ID"
	sh_on $first 'test -s /var/lib/etcd-before-replacement-*/member/snap/db'
	step "$kind: a member is replaced after a failed upgrade, and its old data is kept"
	all_disks joined
	step "$kind: restored with the lists of the joins"

	rewritten $first kubeadm_on $first 'etcd local'
	sh_on $first "$(block "$page" check)"
	saw /etc/kubernetes/patches/
	unpatched_keeps_its_data $first
	for n in "${machines[@]}"; do rewritten "$n" kubeadm_on "$n" 'etcd local' '' /etc/kubernetes/patches; done
	! grep -F /etc/kubernetes/patches/ "$dir/last" || fail "members warns although the manifest has the prefix"
	all_disks upgraded /srv/copy.db
	step "$kind: kubeadm has applied the patch, and a file that the pods cannot see is restored with lists of one"
	lost_quorum
	step "$kind: recovered from one disk after a boot without the API, with the etcd of the image"
	over_unusable_data
	step "$kind: restored over damaged WALs after a boot without the API, and the old data is deleted"
	go_back_from_s3
	step "$kind: gone back to an encrypted snapshot in S3, after giving up once"
	late_volume
	step "$kind: the pods have started on data volumes that were mounted late"
	on_new_nodes
	step "$kind: restored on new nodes, from an encrypted snapshot in S3"
	without_a_lost_node
	step "$kind: restored without a lost node, after a boot without the API"
	stays_out 42
	added_again 42
	step "$kind: a removed node stays out until it is added again"
}

#!/bin/bash
# Records one fixture with a released binary. README.md explains how to use it.
# Usage: record.sh ETCDINIT SCENARIO ARCHIVE
# shellcheck disable=SC2046 # dirs, listen and flags print several arguments
set -eu
if [ $$ != 1 ]; then
  # Private namespaces provide fixed ports and a neutral path, and end all processes at the exit.
  exec unshare --map-root-user --net --mount --pid --kill-child --mount-proc "$0" "$(realpath "$1")" "$2" "$(realpath "$3")"
fi
etcdinit=$1 scenario=$2 archive=$3
ip link set lo up
mount -t tmpfs none /mnt
mkdir /mnt/compat /mnt/tmp
cd /mnt/compat

members=a separate_wal=
declare -A host=([a]=127.0.88.1 [b]=127.0.88.2 [c]=127.0.88.3) pid
export ETCDCTL_ENDPOINTS=http://127.0.88.1:21379

dirs() { echo --data-dir "$PWD/$1/data" ${separate_wal:+--wal-dir "$PWD/$1/wal"}; }
listen() { echo --listen-peer-urls "http://${host[$1]}:21380" --listen-client-urls "http://${host[$1]}:21379"; }
flags() {
  local source='static:?' m
  for m in $members; do source+="peer=$m=http://${host[$m]}:21380&"; done
  echo "$(dirs "$1") $(listen "$1")" --self-ip "${host[$1]}" --discovery "${source%&}"
}
run() { "$etcdinit" "$2" $(flags "$1") "${@:3}"; }
await() { until compgen -G "$1" >/dev/null; do sleep 0.02; done; }

# slowly delays each rename and unlink, so that kill_at can stop the run between two of them.
slowly() {
  local calls=renameat,renameat2,unlinkat
  strace -f --seccomp-bpf -o /dev/null -e trace=$calls -e inject=$calls:delay_enter=400ms "$etcdinit" "$2" $(flags "$1") "${@:3}" &
  traced+=" $!"
}
kill_at() {
  local path tracer
  for path; do await "$path"; done
  for tracer in $traced; do kill -KILL $(pgrep -P "$tracer"); done
  wait $traced || true
  traced=
}
traced=

bootstrap() {
  local m runs=
  for m in $members; do run "$m" init "$@" & runs+=" $!"; done
  for m in $runs; do wait "$m"; done
}
start() {
  local m
  for m in $members; do
    etcd --name "$m" $(dirs "$m") $(listen "$m") --advertise-client-urls "http://${host[$m]}:21379" --log-level error &
    pid[$m]=$!
  done
  until etcdctl put greeting hello; do sleep 0.2; done
}
stop() {
  local m
  for m; do kill "${pid[$m]}"; done
  for m; do wait "${pid[$m]}" || true; done
}

# A run without peers removes what a killed run has staged, and then times out.
clean_up() { for m; do run "$m" init --timeout 2s || true; done; }
three_slowly() { members="a b c"; for m in $members; do slowly "$m" init; done; }

staging() { slowly a init; kill_at 'a/data/.etcdinit-seed-*/member/snap/db'; }
disk-id() { three_slowly; kill_at {a,b,c}/data/.etcdinit-disk; clean_up a b c; }
bound() { three_slowly; kill_at 'a/data/.etcdinit-disk/*/member'; }
committed() { three_slowly; kill_at {a,b,c}'/data/member/etcdinit-pending*'; }
pending() { committed; clean_up a b c; }
pending-used() { pending; start; stop a b c; }
released() { members="a b c"; bootstrap; }
computed() { members="a b c"; bootstrap --bootstrap-quorum none; }
used() { released; start; sleep 1; stop a b c; }
wal-dir() { separate_wal=1; used; }
wal-dir-half() { separate_wal=1; slowly a init; kill_at a/data/member/etcdinit-no-wal-yet; }
wal-dir-bound() { separate_wal=1; three_slowly; kill_at a/data/member/etcdinit-no-wal-yet; }
withdrawn() {
  pending
  rm -r c
  run b init &
  local b=$!
  run c init &
  run a withdraw
  pkill -KILL -P "$b,$!"
  rm -rf b c
}
restored() {
  bootstrap; start
  etcdctl snapshot save /mnt/tmp/snapshot.db
  stop a; rm -r a
  members="a b c"
  bootstrap --restore-snapshot /mnt/tmp/snapshot.db
}
restore-staged() {
  bootstrap; start
  etcdctl snapshot save /mnt/compat/snapshot.db
  stop a; rm -r a
  slowly a init --restore-snapshot snapshot.db
  kill_at 'a/data/.etcdinit-*/*/snap/db'
}
grow() { bootstrap; start; members="a b"; }
joiner() { grow; run b init --if-running join --feed off; stop a; }
joiner-pending() { grow; slowly b init --if-running join --feed off; kill_at 'b/data/member/etcdinit-pending*'; stop a; }
fed() {
  members="a b"; bootstrap; start; members="a b c"
  run c init --if-running join
  stop a b
}
removal-note() {
  released; start; stop c; rm -r c
  slowly c init --if-running replace --replace-after 1s
  await c/data/.etcdinit-removal.json
  until ! etcdctl member list | grep ', c,'; do sleep 0.02; done
  kill_at
  stop a b
}
rescued() {
  grow
  id=$(etcdctl member add b --peer-urls http://127.0.88.2:21380 | awk '/^Member/ { print $2 }')
  run b rescue --as-member "$id" --endpoints $ETCDCTL_ENDPOINTS
  stop a
}
note_old_cluster() {
  old=$("$etcdinit" inspect $(dirs a) -o json | sed -n 's/^  "clusterID": "\(.*\)".*/\1/p')
  echo "$old" >old-cluster
}
lose_quorum() {
  used; rm -r b c; members=a
  note_old_cluster
  rebirth="--rebirth --old-cluster $old --at-least 1/1"
}
reborn() { lose_quorum; run a rescue $rebirth; }
rebirth-bound() { lose_quorum; slowly a rescue $rebirth; kill_at a/data/.etcdinit-rebirth/data/member; }
rebirth-settling() { lose_quorum; slowly a rescue $rebirth; kill_at 'a/data/etcdinit-before-rebirth-*/member'; }
in-place-committed() {
  bootstrap; start
  etcdctl snapshot save /mnt/tmp/snapshot.db
  etcdctl put greeting discarded
  stop a
  note_old_cluster
  slowly a init --restore-in-place-snapshot /mnt/tmp/snapshot.db --restore-in-place-cluster "$old" \
    --restore-in-place-requested-at "$(date -u +%FT%TZ)"
  kill_at a/data/.etcdinit-rebirth/data/member
}

"$scenario"
for m in */; do
  "$etcdinit" inspect $(dirs "${m%/}") -o json >"$m/inspect.json" || true
done
cp -a --sparse=always . /mnt/sparse
cd /mnt/sparse
tar --create --sparse --sort=name --numeric-owner -- * | gzip -9n >"$archive"

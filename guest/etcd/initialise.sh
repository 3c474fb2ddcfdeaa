#!/bin/sh
# Writes the member list to an empty data directory by restoring an empty snapshot, or the snapshot
# of a backup if guest/etcd/restore.sh left one. A killed run leaves only a partial directory with
# another name, because the directory is renamed at the end.
: "${data_dir:?}" "${name:?}" "${peer_url:?}" "${members:?name=peer-url,...}" "${token:?}" \
  "${staging:?}"
set -e

# A member that was started without data has created an empty store, but no log.
[ ! -e "$data_dir/member/wal" ] || exit 0
rm -rf "$data_dir/.restore" "$data_dir/member"

# Runs an etcd that listens only on sockets in the directory $1, and saves its snapshot there.
save_empty() (
  rm -rf "$1"
  mkdir -p "$1" && cd "$1" || exit 1
  etcd --data-dir data --listen-client-urls unix://localhost:1 \
    --advertise-client-urls unix://localhost:1 --listen-peer-urls unix://localhost:2 \
    --initial-advertise-peer-urls unix://localhost:2 --initial-cluster default=unix://localhost:2 \
    --heartbeat-interval 10 --election-timeout 100 \
    --unsafe-no-fsync --log-level error &
  trap 'kill -KILL $! 2> /dev/null; wait' EXIT
  until [ -S localhost:1 ]; do
    kill -0 $! || exit 1
    sleep 0.05
  done

  etcdctl --endpoints unix://localhost:1 --dial-timeout 30s snapshot save etcd.db
)

set -- /usr/local/share/quorate/empty-etcd.db
# The ID exists until the restored cluster serves. Without the snapshot, the cluster would begin
# empty.
if [ -e "$staging/id" ]; then
  [ -e "$staging/etcd.db" ] || {
    echo "the snapshot of the backup is missing in $staging; restore it again" >&2
    exit 1
  }

  # Clients may have seen later revisions than those in the backup. These must be reported as
  # compacted, and never be used again for other changes.
  set -- "$staging/etcd.db" --bump-revision "$(cat "$staging/raise")" --mark-compacted
  token=$token-$(cat "$staging/id")
elif [ ! -e "$1" ]; then
  set -- "$data_dir/.empty/etcd.db"
  log=$(save_empty "${1%/*}" 2>&1) || { echo "$log" >&2; exit 1; }
fi
if ! log=$(etcdutl snapshot restore "$@" --name "$name" --data-dir "$data_dir/.restore" \
  --initial-cluster "$members" --initial-cluster-token "$token" \
  --initial-advertise-peer-urls "$peer_url" 2>&1); then
  echo "$log" >&2
  exit 1
fi

mv "$data_dir/.restore/member" "$data_dir/member"

# A snapshot that stayed would be used again for a later cluster on this machine.
rm -rf "$data_dir/.restore" "$data_dir/.empty" "$staging/etcd.db"
chmod 700 "$data_dir"

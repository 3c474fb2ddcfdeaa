#!/bin/sh
# Functions that copy the store of a running cluster into the data directory of a new member. For
# this, etcd runs as a temporary unit with a temporary directory. A killed run leaves nothing that
# looks like a member. Afterwards the member starts like every other one: etcd reads the member list
# from its data directory.
: "${data_dir:?}" \
  "${join_config:?etcd.yaml of this member, with the data directory $data_dir/.join}"

join_unit=quorate-etcd-join

# join_state: prints `joined` if the copied store is in its final place, `begun` if copying has
# started. A member that was started without data has created an empty store, but no log.
join_state() {
  if [ -e "$data_dir/member/wal" ]; then
    echo joined
  elif [ -e "$data_dir/.join/member/wal" ]; then
    echo begun
  fi
}

stop_join() {
  systemctl stop $join_unit 2>/dev/null
  systemctl reset-failed $join_unit 2>/dev/null
  return 0
}

has_previous_data() { ls "$data_dir"/member/wal/*.wal > /dev/null 2>&1; }

# lack_of_room: prints the free and the needed MiB if the disk cannot hold a second store beside the
# previous data.
lack_of_room() {
  has_previous_data || return 0
  needed=$(($(du -sm "$data_dir/member" | cut -f 1) + 128))
  free=$(df -BM --output=avail "$data_dir" | tail -n 1 | tr -dc 0-9)
  [ "$free" -ge "$needed" ] || echo "$free $needed"
}

# keep_former_data: moves the data of a previous member to a new directory, and prints that. After a
# recovery, it can be the only copy of a write.
keep_former_data() {
  has_previous_data || return 0
  aside_dir=$(mktemp -d "$data_dir/before-join-$(date -u +%Y%m%dT%H%M%SZ)-XXXX") &&
    mv "$data_dir/member" "$aside_dir/member" && echo "$aside_dir"
}

# begin_join MEMBERS [again]: starts copying. MEMBERS is name=peer-url,...; `again` continues with
# the existing data.
begin_join() {
  stop_join
  [ "${2:-}" = again ] || rm -rf "$data_dir/.join"
  rm -rf "$data_dir/member"
  mkdir -p "$data_dir" && chmod 700 "$data_dir" || return 1
  printf '%s\n' "$join_config" |
    sed "s|^initial-cluster: .*|initial-cluster: $1|" > "$data_dir/.join.yaml" || return 1
  # systemd or kubelet restarts a member without data again and again, and each attempt uses the
  # port for a moment.
  systemd-run --quiet --unit=$join_unit --property=Type=exec --property=Restart=on-failure \
    --property=RestartSec=200ms \
    "$(command -v etcd)" --config-file="$data_dir/.join.yaml" || return 1
  # A member serves clients after it has published its address. If it receives a snapshot meanwhile,
  # it misses the reply, and repeats the request after 7 s. With the snapshot on its disk, it
  # publishes the address within a second.
  snapshot_polls=0
  while [ $snapshot_polls -lt 20 ]; do
    for snapshot in "$data_dir"/.join/member/snap/*.snap; do
      if [ -e "$snapshot" ]; then systemctl restart $join_unit; return; fi
    done
    snapshot_polls=$((snapshot_polls + 1))
    sleep 0.1
  done
}

# end_join: moves the copied store to its final place.
end_join() {
  stop_join
  [ -e "$data_dir/member/wal" ] ||
    { rm -rf "$data_dir/member" && mv "$data_dir/.join/member" "$data_dir/member"; } || return 1
  rm -rf "$data_dir/.join" "$data_dir/.join.yaml"
}

#!/bin/sh
# Functions that create a new etcd cluster from the data of one member after the other members were
# lost. Both work with a copy of the data, which they start as a cluster with one member that
# listens only on loopback. `examine` deletes the copy, `begin_again` replaces the data with it.
# After an interruption, each function can run again.
# Requires guest/faults/functions.sh and guest/steps/stop-control-plane.sh before it.
: "${data_dir:?}" "${port:?a free port on loopback, and the one after it}" \
  "${aside:?name of the folder in the data directory that keeps the previous data}" \
  "${commit_log:?text of guest/etcd/commit-log.pl}" \
  "${raise_revision:?text of guest/etcd/raise-revision.pl}" \
  "${revision:?to examine, or 0 for the latest}"

copy=$data_dir/.recovery

# Complete data of the new cluster. It exists only while it replaces the previous data.
ready=$data_dir/.recovered
server=

source=$data_dir/member
# A member that was started without data creates an empty store, but no log.
has_log() { ls "$1"/wal/*.wal > /dev/null 2>&1; }

# An earlier run was interrupted between the two renames of `begin_again`.
has_log "$source" || ! has_log "$ready" || source=$ready
mib=$({ du -sm "$source" 2>/dev/null || echo 0; } | cut -f 1)

# Enough to read all data once from a disk with 20 MiB/s.
limit=$((60 + mib / 20))

# data_size: prints the size of the data in MiB. The caller needs it for its timeouts.
data_size() { echo "$mib"; }

# fail_with STATE REASON: describes a failure. `damaged` = etcd cannot use the data. `unexamined` =
# the cause is not the data. It may be intact, and newer than that of all other members.
fail_with() {
  state=$1 reason=$2
  return 1
}

# query_copy NAME PATH BODY: sends a request to the copy, and prints NAME and the response as one
# line.
query_copy() { echo "$1 $(curl -sf -m "$limit" "http://127.0.0.1:$port/v3/$2" -d "$3")"; }

# Like the functions below, it sets `state` and `reason` if it fails.
make_copy() {
  rm -rf "$copy"
  # etcd also creates log files of 64 MiB.
  needed=$((mib + 256))
  free=$(df -BM --output=avail "$data_dir" | tail -n 1 | tr -dc 0-9)
  [ "$free" -ge "$needed" ] ||
    fail_with unexamined \
    "a copy of its data needs $needed MiB in $data_dir, and only $free MiB are free" || return 1
  if ! output=$({ mkdir -m 700 "$copy" && cp -a --sparse=always "$source" "$copy/member"; } 2>&1); \
    then
    case $output in
      *'nput/output error'*) fail_with damaged "$output" ;;
      *) fail_with unexamined "$output" ;;
    esac
    return 1
  fi

  output=$(perl -e "$commit_log" "$copy/member" 2>&1) || fail_with unexamined "$output"
}

copy_serves() {
  kill -0 "$server" 2>/dev/null || return 0
  [ "$(curl -s -m 5 -o /dev/null -w '%{http_code}' "http://127.0.0.1:$port/readyz")" = 200 ]
}

# --force-new-cluster removes the other members. If one of them returns, it is told that it was
# removed, and exits.
start_copy() {
  etcd --data-dir="$copy" --name=recovery --force-new-cluster --unsafe-no-fsync \
    --heartbeat-interval=10 --election-timeout=100 \
    --quota-backend-bytes=$((8589934592 + $(stat -c %s "$copy/member/snap/db" 2>/dev/null || echo 0))) \
    --listen-client-urls="http://127.0.0.1:$port" --advertise-client-urls="http://127.0.0.1:$port" \
    --listen-peer-urls="http://127.0.0.1:$((port + 1))" --log-level=warn < /dev/null > "$copy/log" \
    2>&1 &
  server=$!
  wait_for $((limit * 10)) copy_serves ||
    fail_with unexamined "etcd does not start with its data within $limit seconds" || return 1
  kill -0 "$server" 2>/dev/null && return 0

  wait "$server"
  status=$?
  server=

  # For example by the kernel, if there is not enough memory.
  [ $status -le 128 ] || fail_with unexamined "etcd was killed by signal $((status - 128))" ||
    return 1

  output=$(tail -n 1 "$copy/log" | cut -c1-400)
  case $output in
    *'o space left'* | *'ddress already in use'* | *'annot allocate'* | *'oo many open'* | *'ot found'*) fail_with unexamined "$output" ;;
    *) fail_with damaged "$output" ;;
  esac
}

stop_copy() {
  [ -n "$server" ] || return 0
  kill "$server" 2>/dev/null
  wait "$server" 2>/dev/null
  server=
}

# Also runs when the script is terminated. dash runs the EXIT trap only if the signals have traps
# too.
remove_copy() {
  stop_copy
  rm -rf "$copy"
}

trap remove_copy EXIT
trap 'exit 143' HUP INT TERM

# examine: prints the state of the data. Prints nothing if there is no data, `damaged REASON` if
# etcd cannot start with it, and `unexamined REASON` if this was not possible to find out. The
# member may be running, because it writes nothing without a quorum.
examine() {
  has_log "$source" || return 0
  if make_copy && start_copy; then
    query_copy status maintenance/status '{}'
    query_copy hash maintenance/hashkv "{\"revision\":\"$revision\"}"
    # Counts the keys from /registry/ to /registry0, and reads the lease of the scheduler, which is
    # renewed most often.
    query_copy objects kv/range \
      "{\"key\":\"L3JlZ2lzdHJ5Lw==\",\"range_end\":\"L3JlZ2lzdHJ5MA==\",\"count_only\":true,\"revision\":\"$revision\"}"
    query_copy lease kv/range \
      '{"key":"L3JlZ2lzdHJ5L2xlYXNlcy9rdWJlLXN5c3RlbS9rdWJlLXNjaGVkdWxlcg=="}'
  else
    echo "$state $(echo "$reason" | tail -n 1)"
  fi
  remove_copy
}

# new_history: deletes the leases of the control plane, because their holders have stopped. Then
# makes every client list all objects again, fail_with clients may have seen revisions that were
# lost with the other members: the history is compacted, and the revision is increased like in a
# restore.
new_history() {
  start_copy || return 1
  recovered=$(query_copy status maintenance/status '{}' | parse_revision | tr -d '\n' | base64)

  # If the cluster had reached its quota, its data has the alarm NOSPACE, and etcd rejects writes.
  alarms=$(etcdctl --endpoints="http://127.0.0.1:$port" alarm disarm)

  # Keys of the leases of the scheduler and the controller manager.
  for key in L3JlZ2lzdHJ5L2xlYXNlcy9rdWJlLXN5c3RlbS9rdWJlLXNjaGVkdWxlcg== \
    L3JlZ2lzdHJ5L2xlYXNlcy9rdWJlLXN5c3RlbS9rdWJlLWNvbnRyb2xsZXItbWFuYWdlcg==; do
    query_copy lease kv/deleterange "{\"key\":\"$key\"}" > /dev/null
  done

  # A revision can be compacted only once. This write creates a new one. Its value shows later
  # whether a member that returns had newer data.
  fail_with damaged 'etcd accepts no write with its data'
  last=$(
    query_copy put kv/put "{\"key\":\"cXVvcmF0ZS9yZWNvdmVyeQ==\",\"value\":\"$recovered\"}" |
      parse_revision
  )
  [ -n "$last" ] &&
    query_copy compacted kv/compaction "{\"revision\":\"$last\",\"physical\":true}" |
    grep -q header || return 1
  # Without this, the first write would cause the alarm again.
  [ -z "$alarms" ] || query_copy defragmented maintenance/defragment '{}' > /dev/null
  stop_copy
  fail_with unexamined 'the revision was not increased'

  # Higher than all revisions that clients have seen, also if this data is much older. A restore
  # uses the same numbers (src/operate/commands/restore.ts).
  next=$(date +%s)000000
  [ "$next" -gt "$last" ] || next=$last
  next=$((next + 1000000000))
  perl -e "$raise_revision" "$copy/member/snap/db" "$last" "$next" || return 1

  start_copy || return 1
  [ "$(query_copy status maintenance/status '{}' | parse_revision)" -ge "$next" ] || return 1
  stop_copy
}

parse_revision() { sed -n 's/.*"revision":"\([0-9]*\)".*/\1/p'; }

begin_again() {
  stop_control_plane || return 1
  if [ "$source" != "$ready" ]; then
    rm -rf "$ready"
    if ! { make_copy && new_history; }; then
      echo "$reason" >&2
      start_control_plane
      return 1
    fi
    mv "$copy/member" "$ready" && sync -f "$data_dir" || return 1
    set_aside
  fi

  rm -rf "$data_dir/member"
  mv "$ready" "$data_dir/member" || return 1
  sync -f "$data_dir"
  start_control_plane
}

# set_aside: moves the data of the previous cluster to another directory, where etcd does not use
# it. After an interruption, a member may have created an empty store in its place. That must not
# replace the data.
set_aside() {
  [ -e "$data_dir/member" ] || return 0
  if has_log "$data_dir/$aside/member" && ! has_log "$data_dir/member"; then
    rm -rf "$data_dir/member"
    return
  fi

  # The data from before an earlier recovery stays, too.
  if has_log "$data_dir/$aside/member"; then
    mv -T "$data_dir/$aside" "$(mktemp -d "$data_dir/$aside-earlier-XXXX")" || return 1
  fi

  mkdir -p "$data_dir/$aside" && chmod 700 "$data_dir/$aside"
  rm -rf "$data_dir/$aside/member"
  mv "$data_dir/member" "$data_dir/$aside/member"
}

# leave_former_cluster: stops the member on this machine. It joins the new cluster later, without
# data.
leave_former_cluster() {
  stop_control_plane || return 1
  set_aside
}

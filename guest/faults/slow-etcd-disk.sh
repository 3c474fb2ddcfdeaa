#!/bin/sh
# Limits the writes of the etcd member, as a cloud does when a volume has used up its credit. The
# member is not restarted, and its data stays in place.
#   data_dir            its data directory
#   writes_per_second   the limit
. ./cgroups.sh
: "${data_dir:?}" "${writes_per_second:?}"

# Sets disk to MAJOR:MINOR. Limits apply to whole disks, not to partitions.
find_disk() {
  disk=$(findmnt -rn -o MAJ:MIN -T "$data_dir" | tail -n 1)
  [ -e "/sys/dev/block/$disk" ] || {
    echo "$data_dir is not directly on a disk, so the kernel cannot limit its writes" >&2
    return 1
  }
  [ ! -e "/sys/dev/block/$disk/partition" ] || disk=$(cat "/sys/dev/block/$disk/../dev")
}

# Prints the total duration in seconds and the count of the member's WAL fsyncs.
log_writes() {
  curl -sf -m 5 http://127.0.0.1:2381/metrics |
    awk '/^etcd_disk_wal_fsync_duration_seconds_(sum|count) / { printf "%s ", $2; found = 1 } END { print ""; exit !found }'
}

prepare() { find_disk && group_of etcd blkio; }

inject() {
  [ ! -e limits ] || return 0
  prepare && log_writes > before || return 1

  # The group of the container, because version 1 does not apply the limit of a pod to it.
  if is_version_2; then
    set_limit "$group/io.max" "$disk wiops=$writes_per_second" "$disk wiops=max"
  else
    set_limit "$group/blkio.throttle.write_iops_device" "$disk $writes_per_second" "$disk 0"
  fi
}

# etcd's documentation asks for less than 10 ms.
effect() {
  sleep 0.5
  totals=$(log_writes) || { echo 'the member does not report its writes'; return 1; }
  echo "$(cat before) $totals" | awk '{
    ms = $4 > $2 ? 1000 * ($3 - $1) / ($4 - $2) : 0
    printf "a write to the log of etcd takes %d ms\n", ms
    exit ms < 50
  }'
}

# The file tells guest/observe/slow-writes.sh not to attribute these slow writes to the disk.
undo() {
  [ ! -e limits ] || touch -d '5 seconds' /run/quorate-disk-limited
  remove_limits
}

undone() { limits_are_gone; }

"$1"

#!/bin/sh
# Prints free and needed MiB if the disk of this machine has no room to restore a snapshot: for the
# snapshot and for the data that etcdutl creates from it. The previous data stays on the disk.
#   staging   directory for the snapshot
#   data_dir  data directory of the etcd member
#   mib       size of the snapshot
: "${staging:?}" "${data_dir:?}" "${mib:?}"

mkdir -p "$staging" "$data_dir" && chmod 700 "$staging" "$data_dir" || exit 1

# An interrupted upload may have left this file.
rm -f "$staging/incoming.db"

# check_space DIRECTORY MIB: prints the free and needed MiB, and exits, if there is too little.
check_space() {
  free=$(df -BM --output=avail "$1" | tail -n 1 | tr -dc 0-9)
  [ "$free" -ge "$2" ] || { echo "$free $2"; exit 0; }
}

# etcd also creates log files of 64 MiB, and needs some space to run.
needed_mib=$((mib + 512))
[ "$(stat -c %d "$staging")" != "$(stat -c %d "$data_dir")" ] || needed_mib=$((needed_mib + mib))
check_space "$data_dir" "$needed_mib"
check_space "$staging" "$mib"

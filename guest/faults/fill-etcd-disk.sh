#!/bin/sh
# Fills the disk of the etcd member to the last byte.
. ./etcd-disk.sh

prepare() { prepare_disk; }

inject() {
  on_image || { echo 'the member has no disk of its own' >&2; return 1; }
  fallocate -l "${room_mib}M" "$data_dir/ballast" 2>/dev/null
  dd if=/dev/zero of="$data_dir/ballast.2" bs=64k 2>/dev/null
  dd if=/dev/zero of="$data_dir/ballast.3" bs=512 2>/dev/null
  return 0
}

effect() {
  on_image || { echo 'the member has no disk of its own'; return 1; }
  if dd if=/dev/zero of="$data_dir/probe" bs=4096 count=1 2>/dev/null; then
    rm -f "$data_dir/probe"
    echo 'there is still room'
    return 1
  fi

  rm -f "$data_dir/probe"
  echo "a write of 4 KiB is refused: $(df -k --output=avail "$data_dir" | tail -n 1 | tr -d ' ') KiB left; etcd $(pids etcd | head -n 1 | grep . || echo 'has ended')"
}

undo() {
  ! on_image || rm -f "$data_dir/ballast" "$data_dir/ballast.2" "$data_dir/ballast.3"
  from_image && etcd_up_again
}

undone() { disk_is_back; }

"$1"

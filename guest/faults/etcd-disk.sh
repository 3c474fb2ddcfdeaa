#!/bin/sh
# Functions that give the etcd member of this machine its own file system, so that filling or
# freezing it affects nothing else. The data is moved there without leaving a copy: after a power
# loss, a member that starts from an old copy would have forgotten its votes. A plain file replaces
# the old data directory, so that etcd cannot create a new store there.
: "${keep_free_percent:?of the disk of the machine}"
. ./etcd.sh
. ./loop-devices.sh

# Free space of the new file system, which the fault can fill.
room_mib=512

# This is on a real disk even in a lab, where the etcd data directory is in memory.
image=/var/lib/kubelet/quorate-drill.img
mount_point=/mnt/quorate-drill

on_image() { grep -q "^/dev/loop[0-9]* $data_dir " /proc/mounts; }

# The image takes its space at once. Otherwise, filling it would fill the disk of the machine, and
# kubelet would remove pods.
make_image() {
  mkdir -p "${image%/*}"
  mib=$(($(du -sm "$data_dir" | cut -f1) + room_mib))
  size=$(df -BM --output=size "${image%/*}" | tail -n 1 | tr -dc 0-9)
  free=$(df -BM --output=avail "${image%/*}" | tail -n 1 | tr -dc 0-9)
  if [ $((free - mib)) -lt $((size * keep_free_percent / 100)) ]; then
    echo "the disk has no room for this fault: it needs $mib MiB, $free MiB are free, and $keep_free_percent % of the disk must stay free" >&2
    return 1
  fi

  # An incomplete image cannot be mounted, so it must not get the name.
  fallocate -x -l "${mib}M" "$image.new" && mkfs.ext4 -q -m 0 -E nodiscard -F "$image.new" &&
    mv "$image.new" "$image"
}

to_image() {
  on_image && return 0
  make_loop_devices
  make_image || return 1
  mkdir -p "$mount_point" && mount -o loop "$image" "$mount_point" || return 1
  etcd_down || return 1
  cp -a "$data_dir/." "$mount_point/" && sync -f "$mount_point" && rm -rf "$data_dir/member" &&
    : > "$data_dir/member" || return 1
  umount "$mount_point" && mount -o loop "$image" "$data_dir" || return 1
  etcd_up
}

# A container that was just starting keeps its own mount of the image. Its member would keep writing
# there, and lose every write after the copy.
image_is_free() { ends_etcd && [ -z "$(losetup --associated "$image")" ]; }

from_image() {
  rm -f "$image.new"
  on_image || [ -e "$image" ] || return 0
  etcd_down || return 1

  # There may be several layers if a mount was repeated.
  while on_image; do umount "$data_dir" || umount -l "$data_dir" || break; done
  if [ -e "$image" ]; then
    make_loop_devices
    mkdir -p "$mount_point"
    if ! grep -q " $mount_point " /proc/mounts; then
      # Another container that has all mounts of the machine can keep it for good, which does no
      # harm.
      wait_for 100 image_is_free || no_etcd || return 1
      mount -o loop "$image" "$mount_point" || return 1
    fi
    # If the data was never moved, nothing is copied back.
    if [ ! -e "$data_dir/member/snap/db" ] && [ -e "$mount_point/member/snap/db" ]; then
      rm -rf "$data_dir/member.new"
      cp -a "$mount_point/member" "$data_dir/member.new" && sync -f "$data_dir" &&
        rm -rf "$data_dir/member" && mv "$data_dir/member.new" "$data_dir/member" || return 1
    fi
    umount "$mount_point" && rm -f "$image"
  fi
  etcd_up
}

# Moving the data restarts the member, which transfers its leadership. It gets the leadership back
# before the fault starts.
prepare_disk() { to_image && settled && wait_for 100 lead; }

disk_is_back() {
  ! on_image || { echo 'the member is still on the disk of the drill'; return 1; }
  member_serves
}

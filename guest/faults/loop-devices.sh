#!/bin/sh
# make_loop_devices: lets this machine mount an image. A lab machine has no device files for disks,
# and shares the loop devices with the computer; on Ubuntu, each snap uses one. If all are in use,
# losetup -f adds one to the kernel, even if it cannot open it.
make_loop_devices() {
  [ -e /dev/loop-control ] || mknod /dev/loop-control c 10 237
  losetup -f >/dev/null 2>&1
  for device in /sys/block/loop*; do
    [ -e "/dev/${device##*/}" ] ||
      mknod "/dev/${device##*/}" b "$(cut -d: -f1 "$device/dev")" "$(cut -d: -f2 "$device/dev")"
  done
}

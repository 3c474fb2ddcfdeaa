#!/bin/sh
# Finds file systems that would fail at the next boot. Runs over SSH before startup.sh, prints
# `boot TEXT` like it, and changes nothing.
#   folders  directories with data or binaries of the cluster
: "${folders?}"

# A file system that was mounted during the boot is mounted at the next one, too: by a script, an
# initial RAM disk or the host of a container.
booted=$(systemctl show --value --property=FinishTimestampMonotonic 2>/dev/null)

# is_mounted_manually TARGET TYPE
is_mounted_manually() {
  [ "$1" != / ] && [ "$2" != zfs ] && [ "${booted:-0}" != 0 ] || return 1
  since=$(systemctl show --value --property=ActiveEnterTimestampMonotonic "$1")
  [ "${since:-0}" -gt "$booted" ] || return 1
  if options=$(findmnt --fstab --noheadings --output OPTIONS --mountpoint "$1"); then
    case ,$options, in
      *,x-systemd.automount,*) return 1 ;;
      *,noauto,*) return 0 ;;
      *) return 1 ;;
    esac
  fi

  unit=$(systemd-escape --path "$1")
  ! systemctl is-enabled --quiet "$unit.mount" && ! systemctl is-enabled --quiet "$unit.automount"
}

checked_targets=
for directory in $folders; do
  [ -e "$directory" ] || continue
  mount=$(
    findmnt --noheadings --first-only --direction backward --output FSTYPE,TARGET \
      --target "$directory"
  )
  target=/${mount#*/}
  case $checked_targets in *"<$target>"*) continue ;; esac
  checked_targets="$checked_targets<$target>"
  ! is_mounted_manually "$target" "${mount%% *}" ||
    echo "boot $directory is on a file system that neither /etc/fstab nor a unit mounts at $target"
  # A file system without a fixed number of inodes reports a total of 0.
  case $(stat --file-system --format '%c %d' "$directory") in
    '0 0') ;;
    *' 0') echo "boot $target has no free inodes" ;;
  esac
done 2>/dev/null

#!/bin/sh
# Prints a line for each directory: `space DIRECTORY BYTES DISK MOUNT`, with the free space, and
# where its file system is and is mounted. A directory that does not exist yet will be on the file
# system of its parent.
#   folders   separated by spaces
: "${folders:?}"

for directory in $folders; do
  existing_path=$directory
  while [ ! -e "$existing_path" ]; do
    existing_path=${existing_path%/*}
    existing_path=${existing_path:-/}
  done

  df -P -B1 "$existing_path" | {
    read -r _
    read -r disk _ _ free _ mount
    # File systems in memory have names like tmpfs, which others have, too.
    case $disk in /*) ;; *) disk=$mount ;; esac
    echo "space $directory $free $disk $mount"
  }
done

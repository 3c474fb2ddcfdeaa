#!/bin/sh
# Removes files of settings that the cluster file no longer has, their records, and the directories
# that become empty. Runs over SSH.
#   files    their paths, one per line
#   folders  the directories that contain them, one per line
: "${files:?}" "${folders:?}"

records=/var/lib/quorate/written
printf '%s\n' "$files" |
  while IFS= read -r file; do rm -f "$records$file" "$file" || exit 1; done || exit 1
# containerd takes an empty directory as the settings of its registry.
printf '%s\n' "$folders" | while IFS= read -r directory; do
  for tree in "$directory" "$records$directory"; do
    [ ! -d "$tree" ] || find "$tree" -type d -empty -delete || exit 1
  done
done

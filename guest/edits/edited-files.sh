#!/bin/sh
# Prints the paths of the files that differ from their records. Runs over SSH.
#   records  the directory with the files as quorate last wrote them
: "${records:?}"

[ -d "$records" ] || exit 0
find "$records" -type f -printf '/%P\n' | sort | while IFS= read -r path; do
  [ ! -f "$path" ] || cmp -s "$path" "$records$path" || echo "$path"
done

#!/bin/sh
# Writes standard input to a file. Runs over SSH, once for each upload.
# The content is written to a hidden file next to it, which is renamed when it is complete and on
# disk. Each 8 MiB are flushed before the next ones are read. So the sender sees the progress of a
# slow disk, and etcd on this disk never waits for the whole file.
#   path   where the file belongs
#   size   its length in bytes
#   mode   its permissions
: "${path:?}" "${size:?}" "${mode:?}"

directory=$(dirname "$path")

# The kubelet reads every file in its manifests directory, except for those with a leading dot.
temporary_file=$directory/.$(basename "$path").uploading
trap 'rm -f "$temporary_file"' EXIT

(umask 022 && mkdir -p "$directory") &&
  umask 077 &&
  dd of="$temporary_file" bs=8M iflag=fullblock oflag=dsync status=none &&
  [ "$(stat -c %s "$temporary_file")" = "$size" ] &&
  chmod "$mode" "$temporary_file" && sync "$temporary_file" &&
  mv "$temporary_file" "$path" && sync "$directory"

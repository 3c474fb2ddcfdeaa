#!/bin/sh
# Writes standard input to a file. Runs over SSH, once for each upload. Needs
# file-digest.sh and flush.sh.
# The content is written to a hidden file next to it, which is renamed when it is complete and on
# disk. Each 8 MiB are flushed before the next ones are read. So the sender sees the progress of a
# slow disk, and etcd on this disk never waits for the whole file.
#   path     where the file belongs
#   size     its length in bytes
#   digest   its SHA-256, or nothing
#   mode     its permissions
#   gunzip   not empty if the input is compressed
: "${path:?}" "${size:?}" "${digest?}" "${mode:?}" "${gunzip?}"

directory=$(dirname "$path")

# The kubelet reads every file in its manifests directory, except for those with a leading dot.
temporary_file=$directory/.$(basename "$path").uploading
trap 'rm -f "$temporary_file"' EXIT

store() { dd of="$temporary_file" bs=8M iflag=fullblock oflag=dsync status=none; }

receive() {
  if [ -n "$gunzip" ]; then gzip -dc | store; else store; fi
}

verify() {
  [ "$(stat -c %s "$temporary_file")" = "$size" ] || return 1
  if [ -n "$digest" ] && [ "$(file_digest "$temporary_file")" != "$digest" ]; then
    echo 'what has arrived has another SHA-256 than the original' >&2
    return 1
  fi
}

(umask 022 && mkdir -p "$directory") &&
  umask 077 &&
  receive && verify &&
  chmod "$mode" "$temporary_file" && flush "$temporary_file" &&
  mv "$temporary_file" "$path" && flush "$directory"

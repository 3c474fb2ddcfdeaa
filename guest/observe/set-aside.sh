#!/bin/sh
# Prints what quorate has set aside on this machine, one per line: kind, KiB, time of the move in
# seconds, path. Changes nothing. Runs over SSH.
#   root  empty, or a directory in place of /
: "${root?}"

# show KIND: for each path of standard input.
show() {
  while IFS= read -r path; do
    echo "$1 $(du -sk "$path" | cut -f 1) $(stat -c %Z "$path") $path"
  done
}

find -H "$root/var/lib/quorate/set-aside" -mindepth 1 -maxdepth 1 2>/dev/null | show files
find -H "$root/var/lib/etcd" -mindepth 1 -maxdepth 1 -type d \( -name before-recovery \
  -o -name 'before-recovery-earlier-*' \
  -o -name 'before-restore-2*' -o -name 'before-join-2*' -o -name 'before-move-2*' \) 2>/dev/null |
  show etcd
find -H "$root/var/lib/containerd" "$root/var/lib/kubelet" -mindepth 1 -maxdepth 1 \
  -name 'before-reset-2*' 2>/dev/null | show files
find "$root/etc" -xdev -type f -name '*.before-restore-2*' 2>/dev/null | show files
find "$root/etc" "$root/usr/local" "$root/opt/cni" -xdev -name '*.before-quorate' 2>/dev/null |
  show original

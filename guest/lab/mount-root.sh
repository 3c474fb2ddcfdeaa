#!/bin/sh
# Prepares the disks of a lab machine and mounts its root. Runs on the computer that hosts the lab, before each boot of the machine:
# the disks of a machine that lost power are found again as they were.
#   lower                directories of the root file system that all machines share, for overlayfs
#   upper, work          directories of this machine for overlayfs
#   root                 where its root is mounted
#   data, volumes        directory and names of its volumes; each is mounted below /var/lib
#   containerd_template  a /var/lib/containerd with all images; linked, since unpacking them takes seconds
: "${lower:?}" "${upper:?}" "${work:?}" "${root:?}" "${data:?}" "${volumes:?}" "${containerd_template:?}"
set -e
mkdir -p "$upper" "$work" "$root" "$data"
# shellcheck disable=SC2086 # a list
(cd "$data" && mkdir -p $volumes)

containerd=$data/containerd
if [ ! -e "$containerd/.ready" ]; then
  rm -rf "$containerd"
  # Hard links do not work across file systems.
  cp -al "$containerd_template" "$containerd" 2>/dev/null || {
    rm -rf "$containerd"
    cp -a "$containerd_template" "$containerd"
  }
  # containerd writes to its databases, so each machine has copies of these.
  cd "$containerd_template"
  find . -name '*.db' -exec cp --parents --remove-destination -t "$containerd" {} +
  : > "$containerd/.ready"
fi

mountpoint -q "$root" || mount -t overlay overlay -o "lowerdir=$lower,upperdir=$upper,workdir=$work" "$root"
# shellcheck disable=SC2086 # a list
mkdir -p "$root/var/lib" && cd "$root/var/lib" && mkdir -p $volumes

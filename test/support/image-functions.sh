#!/bin/sh
# Functions that assemble small images from Debian's packages in the current folder. They need root, mmdebstrap and umoci.

# Unpacks the packages $1, separated by commas, into the folder debian.
unpack() {
  mmdebstrap --quiet --variant=extract --mode=root --keyring=/usr/share/keyrings/debian-archive-keyring.gpg \
    --include="bash,libc-bin,busybox,$1" bookworm debian
}

# Copies files and folders to the image $1, and the libraries that the programs among them load.
copy() {
  image=$1
  shift
  libraries=$(chroot debian /bin/bash /usr/bin/ldd "$@" 2>/dev/null | sed -n 's|^[^/]*[[:space:]]\(/[^ ]*\) (0x.*|\1|p' | sort -u)
  for path in "$@" $libraries; do
    mkdir -p "$image$(dirname "$path")"
    cp -R "debian$(chroot debian /bin/busybox readlink -f "$path")" "$image$path"
  done
}

# Begins the image $1 with a shell and the user $2.
begin() {
  mkdir -p "$1/bin" "$1/etc" "$1/run"
  mkdir -m 1777 "$1/tmp"
  copy "$1" /bin/busybox
  chroot "$1" /bin/busybox --install -s /bin
  printf 'root:x:0:0::/:/bin/sh\n%s:x:999:999::/:/bin/sh\n' "$2" >"$1/etc/passwd"
  printf 'root:x:0:\n%s:x:999:\n' "$2" >"$1/etc/group"
}

# Packs the image $1. The other arguments are those of `umoci config`.
finish() {
  image=$1
  shift
  umoci init --layout "$image.oci"
  umoci new --image "$image.oci:latest"
  umoci insert --image "$image.oci:latest" "$image" /
  umoci config --image "$image.oci:latest" --config.env PATH=/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin:/bin "$@"
  umoci gc --layout "$image.oci"
  tar -cf "$image.tar" -C "$image.oci" oci-layout index.json blobs
  rm -rf "$image" "$image.oci"
}

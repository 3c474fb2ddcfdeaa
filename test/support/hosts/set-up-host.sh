#!/bin/sh
# Turns a Debian root file system into one kind of host. Runs in a chroot, from host-kinds.ts.
#   old | new PACKAGE... | minimal COMMAND...
set -eu
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin TMPDIR=/tmp

use_repository() {
  mkdir /srv/packages
  tar -xf /srv/packages.tar -C /srv/packages
  rm /srv/packages.tar
  echo 'deb [trusted=yes] file:/srv/packages ./' > /etc/apt/sources.list
  echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/no-sync
  apt-get update -qq
}

# Reports the kernel of Ubuntu 22.04, which has no egress hook. The nft of this host has none either.
old() {
  mv /bin/uname /bin/uname.real
  cat > /bin/uname <<'END'
#!/bin/sh
if [ "$*" = -r ]; then echo 5.15.0; else exec uname.real "$@"; fi
END
  chmod +x /bin/uname
}

new() {
  use_repository
  apt-get install -y -qq --no-install-recommends --no-remove "$@"
  systemctl disable haproxy keepalived nftables

  ln -sf /usr/lib/cargo/bin/sudo /usr/bin/sudo
  for path in $(dpkg --listfiles coreutils | grep -E '^/usr/s?bin/'); do
    replacement=/usr/lib/cargo/bin/coreutils/${path##*/}
    [ ! -e "$replacement" ] || ln -sf "$replacement" "$path"
  done
}

# Other commands move to a directory that only dpkg searches, because packages rely on them.
minimal() {
  use_repository
  hidden=/usr/lib/only-for-dpkg
  mkdir $hidden
  PATH=$PATH:$hidden
  echo "DPkg::Path \"$PATH\";" > /etc/apt/apt.conf.d/path
  printf '#!/bin/sh\nPATH=%s exec /usr/bin/dpkg "$@"\n' "$PATH" > /usr/local/bin/dpkg
  chmod +x /usr/local/bin/dpkg

  kept=$(
    printf '%s\n' dash mawk ldconfig nologin "$@"
    dpkg --listfiles apt dpkg debconf init-system-helpers passwd systemd systemd-sysv dbus-daemon \
      dbus-bin openssh-server sudo | sed -n 's,.*bin/,,p'
  )
  for path in /usr/bin/* /usr/sbin/*; do
    echo "$kept" | grep -qxF "${path##*/}" || echo "$path"
  done > /tmp/undeclared
  xargs cp -L -t $hidden < /tmp/undeclared
  xargs rm < /tmp/undeclared

  dpkg --purge --force-depends --force-remove-essential tar gzip diffutils procps
  sed -i '/^Depends: tar /d; s/, procps,/,/' /var/lib/dpkg/status
}

mount -t proc proc /proc
useradd --create-home --password '*' ops
"$@"

mkdir -p /etc/sudoers.d
echo 'ops ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ops

# These would change the kernel of this computer at each boot.
rm -f /usr/lib/sysctl.d/*

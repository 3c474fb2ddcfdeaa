#!/bin/sh
# Makes newer versions of installed Debian packages and a repository with them, the only one of this machine. They contain the same files and
# scripts, and a configuration file that changed, as after an update by Debian.
#   packages  names
set -eu
repository=/srv/newer
rm -rf "$repository" && mkdir -p "$repository" && cd "$repository"
for package in ${packages:?}; do
  mkdir -p "$package/DEBIAN"
  dpkg -L "$package" | while read -r file; do [ ! -f "$file" ] || echo "$file"; done | tar -cPT - | tar -x -C "$package"
  for script in preinst postinst prerm postrm conffiles; do
    [ ! -e "/var/lib/dpkg/info/$package.$script" ] || cp "/var/lib/dpkg/info/$package.$script" "$package/DEBIAN/$script"
  done
  [ ! -e "$package/etc/haproxy/haproxy.cfg" ] || echo '# new default of Debian' > "$package/etc/haproxy/haproxy.cfg"
  [ ! -e "$package/etc/corosync/corosync.conf" ] || cp /etc/corosync/corosync.conf.before-quorate "$package/etc/corosync/corosync.conf"
  dpkg-query -W -f 'Package: ${Package}\nVersion: ${Version}+newer\nArchitecture: ${Architecture}\nMaintainer: ${Maintainer}\nDepends: ${Depends}\nDescription: newer\n' \
    "$package" > "$package/DEBIAN/control"
  dpkg-deb --build --root-owner-group -Znone "$package" "$package.deb" > /dev/null
  rm -r "$package"
  { dpkg-deb -f "$package.deb"; echo "Filename: ./$package.deb"; stat -c 'Size: %s' "$package.deb"; sha256sum "$package.deb" | sed 's/^\([^ ]*\).*/SHA256: \1\n/'; } >> Packages
done
echo "deb [trusted=yes] file:$repository ./" > /etc/apt/sources.list

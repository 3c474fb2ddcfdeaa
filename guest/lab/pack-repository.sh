#!/bin/sh
# Writes an archive with Debian packages and their list, which apt can use as a repository. Runs on the computer that hosts the lab.
#   $1  folder with the packages
#   $2  the archive
set -eu
cd "$1"
# apt would read the % in the name of a file as the start of a code.
n=0
for package in *.deb; do
  n=$((n + 1))
  mv "$package" $n.deb
  dpkg-deb --field $n.deb
  digest=$(sha256sum $n.deb)
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' $n.deb "$(wc -c < $n.deb)" "${digest%% *}"
done > Packages
tar -cf "$2" --owner=0 --group=0 Packages ./*.deb

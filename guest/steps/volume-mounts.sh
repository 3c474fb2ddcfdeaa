#!/bin/sh
# Prints the mount points in the directory of a volume, and those at which a process of any mount
# namespace has mounted it or a part of it. Changes nothing. Runs over SSH.
#   path  the directory. Its name contains a UID, so it identifies the directory in every namespace
: "${path:?}"

cat /proc/[0-9]*/mountinfo 2>/dev/null | awk -v name="/${path##*/}/" \
  'index($4 "/", name) || index($5 "/", name) { print $5 }' | sort -u

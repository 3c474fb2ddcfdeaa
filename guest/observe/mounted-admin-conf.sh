#!/bin/sh
# Prints the certificates in admin.conf as containers see it, in the format of certificates.sh. A
# container that mounts the file keeps it when it is replaced. Never prints keys.

# The lines of mountinfo begin with the ID of the mount, which the processes of a container share.
grep -sHE '^([^ ]+ ){3}[^ ]*/admin\.conf(//deleted)? ' /proc/[0-9]*/mountinfo |
  awk -F '[: ]' '!seen[$2]++ { print $1, $7 }' | while read -r mounts mount_point; do
  process=${mounts%/*}
  name=$(cat "$process/comm" 2>/dev/null) || continue

  echo "file the admin.conf of the process ${process##*/} ($name)"
  sed -n 's/^ *client-certificate-data: /data /p' "$process/root$mount_point" 2>/dev/null
done

# A process can end at any time.
exit 0

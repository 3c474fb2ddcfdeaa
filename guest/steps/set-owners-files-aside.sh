#!/bin/sh
# First change of a machine in an adopted cluster: saves what the user has configured. Runs over
# SSH. An interrupted run can be repeated.
#   folder    gets the copies, each below its own path; only root can read it
#   paths     files and directories to copy if they exist, separated by spaces
#   recorded  files whose present content counts as quorate's last written version, so that a later
#             edit is noticed
#   records   directory for these records
#   patches   kubeadm's patches directory. The cluster file has their effect, so kubeadm must not
#             apply them again
#   stamp     is written last
: "${folder:?}" "${paths:?}" "${recorded?}" "${records:?}" "${patches:?}" "${stamp:?}"
set -e

mkdir -p "${stamp%/*}"
umask 077
mkdir -p "$folder"

# cp 9.1 fails with -p and --parents if a path is absolute.
cd /
for path in $paths; do
  # kubeadm keeps a copy of etcd's data in /etc/kubernetes/tmp after each upgrade.
  [ ! -e "$path" ] ||
    find -L "${path#/}" -path etc/kubernetes/tmp -prune -o -type f -exec cp -pL --parents \
    -t "$folder" {} +
done

sync -f "$folder"
for path in $recorded; do
  [ ! -f "$path" ] || {
    install -D -m 600 "$path" "$records$path.new" && mv "$records$path.new" "$records$path"
  }
done

rm -f "$patches"/*.yaml "$patches"/*.json
echo "$folder" > "$stamp"
sync -f "$stamp"

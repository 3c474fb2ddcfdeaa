#!/bin/sh
# Removes the etcd member of a control plane after etcd has moved to separate machines. The member
# is no longer on the list, so its data is set aside. Can be repeated: the stamp is removed last.
# Runs over SSH after guest/faults/functions.sh.
#   data_dir  data of the member; its disk may be mounted there
#   units     units that exist only for a member, separated by spaces
#   files     its certificates and settings, separated by spaces
#   stamp     file that marks the data as that of this cluster
: "${data_dir:?}" "${units:?}" "${files:?}" "${stamp:?}"

# Without the manifest, the kubelet stops the pod.
rm -f /etc/kubernetes/manifests/etcd.yaml
tries=0
while [ -n "$(own_pids etcd)" ]; do
  tries=$((tries + 1))
  [ $tries -lt 300 ] || { echo 'the former etcd member does not stop' >&2; exit 1; }
  sleep 0.2
done

for unit in $units; do
  systemctl disable --now --quiet "$unit" 2>/dev/null
  rm -f "/etc/systemd/system/$unit"
done

systemctl daemon-reload
# shellcheck disable=SC2086 # a list
rm -f $files
if [ -e "$data_dir/member" ]; then
  aside_dir=$(mktemp -d "$data_dir/before-move-$(date -u +%Y%m%dT%H%M%SZ)-XXXX") &&
    mv "$data_dir/member" "$aside_dir/member" || exit 1
fi

rm -f "$stamp"

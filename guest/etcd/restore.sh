#!/bin/sh
# Stops the control plane on this machine and moves its etcd data to another directory, before a
# backup is restored. The snapshot was already uploaded. guest/etcd/initialise.sh uses it for the
# new data directory, even if the restore was interrupted and another command continues.
# Requires guest/faults/functions.sh and guest/steps/stop-control-plane.sh before it.
#   staging   directory with `incoming.db`, the uploaded snapshot; does not exist on control planes
#             without etcd
#   digest    SHA-256 of the snapshot
#   id        ID of this restore. It is part of the cluster token, so members of the previous
#             cluster cannot join
#   raise     number that is added to the revision of the snapshot
#   data_dir  data directory of the etcd member
#   aside     name of the directory in data_dir for the previous data
#   stamp     file that marks the data directory as part of this cluster
: "${staging:?}" "${digest:?}" "${id:?}" "${raise:?}" "${data_dir:?}" "${aside:?}" "${stamp:?}"

if [ -e "$staging/incoming.db" ]; then
  echo "$digest  $staging/incoming.db" | sha256sum --check --quiet || exit 1
fi

stop_control_plane || exit 1
if [ -e "$staging/incoming.db" ]; then
  # Before the data is moved. Otherwise, after an interruption, the member would begin with an empty
  # store.
  echo "$raise" > "$staging/raise" && echo "$id" > "$staging/id" &&
    mv "$staging/incoming.db" "$staging/etcd.db" && sync -f "$staging" || exit 1
elif [ -e "$stamp" ]; then
  # The restored cluster has etcd on other machines. guest/etcd/remove-old-member.sh removes what
  # remains.
  rm -f /etc/kubernetes/manifests/etcd.yaml
else
  exit 0
fi

if [ -e "$data_dir/member" ]; then
  mkdir -p "$data_dir/$aside" && chmod 700 "$data_dir/$aside" || exit 1
  rm -rf "$data_dir/$aside/member"
  mv "$data_dir/member" "$data_dir/$aside/member" || exit 1
fi

[ ! -e "$staging/etcd.db" ] || rm -f "$stamp"
sync -f "$data_dir"

#!/bin/sh
# Sets aside the damaged data with which containerd or the kubelet does not start, and prints its
# new directory. Both build it again from the API. Leaves the kubelet stopped. Runs over SSH.
# Requires guest/faults/functions.sh and guest/leave/containers.sh before it.
#   component    containerd or kubelet
#   checkpoints  the kubelet's damaged files, separated by spaces
: "${component:?}" "${checkpoints?}"

aside=/var/lib/$component/before-reset-$(date -u +%Y%m%dT%H%M%SZ)

list_containers() {
  for shim in $(pgrep --ns $$ --nslist pid -f 'containerd-shim.* -namespace k8s.io '); do
    cat "/proc/$shim/task/"*/children 2>/dev/null
  done
}

# shellcheck disable=SC2317 # called by wait_for
have_stopped() { [ -z "$(list_containers)" ]; }

# The containers have outlived containerd, which would not know them without its database.
reset_containerd() {
  systemctl stop containerd.service || return 1

  # shellcheck disable=SC2046 # a list
  kill $(list_containers) 2>/dev/null
  wait_for 300 have_stopped
  kill_containers '-namespace k8s.io'

  # An address and its route belong to a sandbox until its network namespace is deleted.
  for namespace in /run/netns/cni-*; do
    [ ! -e "$namespace" ] || ip netns delete "${namespace##*/}"
  done
  rm -f /var/lib/cni/networks/*/*[.:]*[.:]*

  # The database goes last, so that an interrupted run still finds the damage.
  for part in /var/lib/containerd/io.containerd.*; do
    case $part in *.metadata.*) ;; *) mv "$part" "$aside/" || return 1 ;; esac
  done
  mv /var/lib/containerd/io.containerd.metadata.* "$aside/" || return 1

  systemctl reset-failed containerd.service 2>/dev/null
  systemctl start containerd.service
}

systemctl stop kubelet.service && mkdir -m 700 "$aside" || exit 1
case $component in
  containerd) reset_containerd || exit 1 ;;
  kubelet) for file in $checkpoints; do [ ! -e "$file" ] || mv "$file" "$aside/" || exit 1; done ;;
esac

echo "$aside"

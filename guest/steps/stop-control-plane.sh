#!/bin/sh
# Functions that stop and start the control plane and the etcd member on this machine. Pods continue
# to run. Requires guest/faults/functions.sh before it, for `pids`.

control_plane='kube-apiserver kube-controller-manager kube-scheduler etcd'

# Process IDs of this machine's control plane. Excludes hosted control planes, whose pods run in
# other namespaces.
control_plane_pids() { for program in $control_plane; do pids "$program" kube-system; done; }

nothing_runs() { [ -z "$(control_plane_pids)" ] && ! ss -Hltn 'sport = :2380' | grep -q .; }

# stop_control_plane: stops the kubelet first, because it would restart the pods. Uses SIGKILL,
# because a graceful shutdown would wait for the other components. All of them tolerate a power
# failure.
stop_control_plane() {
  # An unfinished guest/steps/restart-static-pods.sh would start the kubelet again.
  systemctl stop quorate-restart.service 2>/dev/null
  rm -rf /var/lib/quorate/restart
  systemctl stop kubelet.service 2>/dev/null
  systemctl kill --signal=KILL etcd.service 2>/dev/null
  systemctl stop etcd.service 2>/dev/null
  running=$(control_plane_pids)
  # shellcheck disable=SC2086 # A list of processes.
  [ -z "$running" ] || kill -KILL $running 2>/dev/null
  wait_for 150 nothing_runs || { echo 'the control plane does not stop' >&2; return 1; }
}

# start_control_plane: restarting the kubelet resets its back-off, so it starts the pods at once.
start_control_plane() {
  for unit in etcd.service kubelet.service; do
    ! systemctl is-enabled --quiet $unit 2>/dev/null || systemctl start --no-block $unit || return 1
  done
}

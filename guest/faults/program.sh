#!/bin/sh
# Functions for faults of one program. `program` is its file name, `unit` the systemd unit that restarts it: its own, or kubelet for a
# program in pods, which are in `namespace`. `later_units` (optional) need that unit, so they end with it.
. ./functions.sh
: "${program:?}" "${namespace?}" "${unit:?}"

# Other services and the pods of applications may run the same program, for example nginx as an ingress controller.
is_target() {
  if [ -z "$namespace" ]; then
    # A unit without processes has no control group.
    [ -n "$unit_group" ] && sed 's,$,/,' "/proc/$1/cgroup" 2>/dev/null | grep -qF ":${unit_group%/}/"
  else
    # These run as static pods, whose UID is a hash without dashes.
    case $program in etcd | haproxy | nginx | keepalived) pod_of "$1" && [ "$pod" = "${pod#*-}" ] ;; esac
  fi
}

program_pids() {
  [ -n "$namespace" ] || unit_group=$(systemctl show --property=ControlGroup --value "$unit")
  for candidate in $(pids "$program" "$namespace"); do ! is_target "$candidate" || echo "$candidate"; done
}

# Searching the processes takes processor time and delays responses to clients, so the fault starts a moment later.
find_processes() { remember processes "$program" "$(program_pids)" && sleep 0.3; }

processes_ended() {
  [ -s processes ] || { echo 'not started'; return 1; }
  ended=
  while read -r p at; do
    if same "$p" "$at"; then echo "$program $p still runs"; return 1; fi
    ended="$ended${ended:+, }$p"
  done < processes
  now=$(program_pids | head -n 1)
  echo "$program $ended ended; ${now:-none} runs${now:+ now}"
}

start_again() {
  for one in "$unit" ${later_units:-}; do
    systemctl is-active -q "$one" || { systemctl reset-failed "$one" 2>/dev/null; systemctl start --no-block "$one"; } || return 1
  done
}

# The program has recovered when a new process runs and none is stopped.
runs_again() {
  for one in "$unit" ${later_units:-}; do
    systemctl is-active -q "$one" || { echo "$one is $(systemctl is-active "$one")"; return 1; }
  done
  found=
  for p in $(program_pids); do
    stat_of "$p" || continue
    [ "$state" != T ] || { echo "$program $p is stopped"; return 1; }
    { [ -e processes ] && grep -qx "$p $start" processes; } || found=$p
  done
  [ -n "$found" ] || { echo "no new process of $program runs"; return 1; }
  echo "$program runs as $found"
}

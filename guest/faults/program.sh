#!/bin/sh
# Functions for faults that target one component.
#   program      file name of its binary
#   unit         systemd unit that restarts it: its own, or the kubelet if it runs in pods
#   namespace    namespace of these pods
#   later_units  optional: units that depend on `unit`, and stop with it
. ./functions.sh
: "${program:?}" "${namespace?}" "${unit:?}"

# Other services and the pods of applications may run the same component, for example nginx as an
# ingress controller.
is_target() {
  if [ -z "$namespace" ]; then
    # A unit without processes has no cgroup.
    [ -n "$unit_group" ] &&
      sed 's,$,/,' "/proc/$1/cgroup" 2>/dev/null | grep -qF ":${unit_group%/}/"
  else
    # These run as static pods, whose UID is a hash without dashes.
    case $program in
      etcd | haproxy | nginx | keepalived) pod_of "$1" && [ "$pod" = "${pod#*-}" ] ;;
    esac
  fi
}

program_pids() {
  [ -n "$namespace" ] || unit_group=$(systemctl show --property=ControlGroup --value "$unit")
  for candidate in $(pids "$program" "$namespace"); do
    ! is_target "$candidate" || echo "$candidate"
  done
}

# Searching the processes takes CPU time and delays responses to clients, so the fault starts a
# moment later.
find_processes() { remember processes "$program" "$(program_pids)" && sleep 0.3; }

processes_ended() {
  [ -s processes ] || { echo 'not started'; return 1; }
  ended=
  while read -r target_pid started_at; do
    if same "$target_pid" "$started_at"; then echo "$program $target_pid still runs"; return 1; fi
    ended="$ended${ended:+, }$target_pid"
  done < processes

  current_pid=$(program_pids | head -n 1)
  echo "$program $ended ended; ${current_pid:-none} runs${current_pid:+ now}"
}

start_again() {
  for service in "$unit" ${later_units:-}; do
    systemctl is-active -q "$service" ||
      {
        systemctl reset-failed "$service" 2>/dev/null
        systemctl start --no-block "$service"
      } || return 1
  done
}

# The component has recovered when a new process runs and none is stopped.
runs_again() {
  for service in "$unit" ${later_units:-}; do
    systemctl is-active -q "$service" || {
      echo "$service is $(systemctl is-active "$service")"
      return 1
    }
  done

  new_pid=
  for target_pid in $(program_pids); do
    stat_of "$target_pid" || continue
    [ "$state" != T ] || { echo "$program $target_pid is stopped"; return 1; }
    { [ -e processes ] && grep -qx "$target_pid $start" processes; } || new_pid=$target_pid
  done

  [ -n "$new_pid" ] || { echo "no new process of $program runs"; return 1; }
  echo "$program runs as $new_pid"
}

#!/bin/sh
# Common functions of the fault scripts. Each fault has its own folder on the machine, and its scripts run in that folder. A process is
# identified by its id and its start time, so that a later process with the same id is not mistaken for it.
set -u

# pids PROGRAM [NAMESPACE]: ids of the processes that run this program. With a namespace, only those in pods of that namespace.
pids() {
  for q in $(find /proc -maxdepth 2 -path '/proc/[0-9]*/exe' \( -lname "*/$1" -o -lname "*/$1 (deleted)" \) -printf '%h\n' 2>/dev/null | sed 's,/proc/,,' | sort -n); do
    [ -z "${2:-}" ] || in_namespace "$q" "$2" || continue
    echo "$q"
  done
}

# own_pids PROGRAM...: ids of the processes of this machine. Hosted control planes run the same programs in other namespaces.
own_pids() {
  for program; do
    for process in $(pids "$program"); do
      pod_of "$process"
      if [ -z "$pod" ] || in_namespace "$process" kube-system; then echo "$process"; fi
    done
  done
}

# pod_of PID: sets pod to the UID of its pod, which the mounts of a process contain. Empty if it runs in no pod.
pod_of() { pod=$(sed -n 's,.*/pods/\([0-9a-f-]*\)/.*,\1,p;T;q' "/proc/$1/mountinfo" 2>/dev/null) || pod=; }

# in_namespace PID NAMESPACE: kubelet's log folders are named NAMESPACE_POD_UID.
in_namespace() {
  pod_of "$1"
  [ -n "$pod" ] && for log in /var/log/pods/"$2"_*_"$pod"; do [ -d "$log" ] && return 0; done
  return 1
}

# stat_of PID: sets state and start of a process. Fails when it has ended; a zombie has ended.
stat_of() {
  IFS= read -r stat 2>/dev/null < "/proc/$1/stat" || return 1
  stat=${stat##*) }
  # shellcheck disable=SC2086 # Split into fields.
  set -- $stat
  [ "$1" != Z ] && [ "$1" != X ] || return 1
  # shellcheck disable=SC2034 # Read by callers.
  state=$1 start=${20}
}

# remember FILE PROGRAM [IDS]: writes these processes of a program, or all of them, to a file, one per line. Fails if there are none.
remember() {
  : > "$1.new"
  for p in ${3-$(pids "$2")}; do stat_of "$p" && echo "$p $start" >> "$1.new"; done
  [ -s "$1.new" ] || { echo "no process of $2 runs here" >&2; return 1; }
  mv "$1.new" "$1"
}

# same PID START: whether this process still runs.
same() { stat_of "$1" && [ "$start" = "$2" ]; }

# signal_remembered SIGNAL FILE: a process that has ended in the meantime is not an error. For example, haproxy's worker ends when its
# master is killed.
signal_remembered() {
  while read -r p at; do
    same "$p" "$at" || continue
    kill "-$1" "$p" || ! same "$p" "$at" || return 1
  done < "$2"
}

# wait_for TENTHS COMMAND...: repeats a command until it succeeds, at most for this many tenths of a second.
wait_for() {
  n=$1
  shift
  while [ "$n" -gt 0 ]; do
    "$@" && return 0
    n=$((n - 1))
    sleep 0.1
  done
  return 1
}

#!/bin/sh
# Functions for faults of one program. `program` is its file name, `unit` the systemd unit that restarts it: its own, or kubelet for a
# program in pods, which are in `namespace`.
. ./functions.sh
: "${program:?}" "${namespace?}" "${unit:?}"

# Searching the processes takes processor time and delays responses to clients, so the fault starts a moment later.
find_processes() { remember processes "$program" "$namespace" && sleep 0.3; }

processes_ended() {
  [ -s processes ] || { echo 'not started'; return 1; }
  ended=
  while read -r p at; do
    if same "$p" "$at"; then echo "$program $p still runs"; return 1; fi
    ended="$ended${ended:+, }$p"
  done < processes
  now=$(pids "$program" "$namespace" | head -n 1)
  echo "$program $ended ended; ${now:-none} runs${now:+ now}"
}

start_again() {
  systemctl is-active -q "$unit" || { systemctl reset-failed "$unit" 2>/dev/null; systemctl start --no-block "$unit"; }
}

# The program has recovered when a new process runs and none is stopped.
runs_again() {
  systemctl is-active -q "$unit" || { echo "$unit is $(systemctl is-active "$unit")"; return 1; }
  found=
  for p in $(pids "$program" "$namespace"); do
    stat_of "$p" || continue
    [ "$state" != T ] || { echo "$program $p is stopped"; return 1; }
    { [ -e processes ] && grep -qx "$p $start" processes; } || found=$p
  done
  [ -n "$found" ] || { echo "no new process of $program runs"; return 1; }
  echo "$program runs as $found"
}

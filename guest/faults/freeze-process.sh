#!/bin/sh
# Freezes every process of a component with SIGSTOP. The kernel keeps its connections open and
# accepts new ones, but nothing responds.
. ./program.sh

inject() { find_processes && signal_remembered STOP processes; }

effect() {
  [ -s processes ] || { echo 'not started'; return 1; }
  stopped=
  while read -r target_pid started_at; do
    same "$target_pid" "$started_at" || { echo "$program $target_pid has ended"; return 1; }
    [ "$state" = T ] || { echo "$program $target_pid is in state $state"; return 1; }
    stopped="$stopped${stopped:+, }$target_pid"
  done < processes
  echo "$program $stopped in state T"
}

undo() {
  [ -e processes ] || return 0
  signal_remembered CONT processes
  start_again
}

undone() {
  description=
  for target_pid in $(program_pids); do
    stat_of "$target_pid" || continue
    [ "$state" != T ] || { echo "$program $target_pid is stopped"; return 1; }
    description="$target_pid runs, state $state"
  done

  [ -n "$description" ] || { echo "no process of $program runs"; return 1; }
  echo "$program $description"
}

"$1"

#!/bin/sh
# Freezes every process of a program with SIGSTOP. The kernel keeps its connections open and accepts new ones, but nothing responds.
. ./program.sh

inject() { find_processes && signal_remembered STOP processes; }

effect() {
  [ -s processes ] || { echo 'not started'; return 1; }
  stopped=
  while read -r p at; do
    same "$p" "$at" || { echo "$program $p has ended"; return 1; }
    [ "$state" = T ] || { echo "$program $p is in state $state"; return 1; }
    stopped="$stopped${stopped:+, }$p"
  done < processes
  echo "$program $stopped in state T"
}

undo() {
  [ -e processes ] || return 0
  signal_remembered CONT processes
  start_again
}

undone() {
  found=
  for p in $(program_pids); do
    stat_of "$p" || continue
    [ "$state" != T ] || { echo "$program $p is stopped"; return 1; }
    found="$p runs, state $state"
  done
  [ -n "$found" ] || { echo "no process of $program runs"; return 1; }
  echo "$program $found"
}

"$1"

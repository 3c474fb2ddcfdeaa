#!/bin/sh
# Functions that wait for a program to start. On a loaded machine, a sound program needs minutes. It then computes, or waits for a processor or
# the disk, while a program that is stuck sleeps. So only the time in which it sleeps counts against the limit.

# What a busy program gets in addition. The startup probe of a static pod ends it after about that time.
busy_seconds=300

# begin_wait: sets `waited`, the seconds since now, and `slept`, those that count.
begin_wait() { since=$(date +%s) waited=0 slept=0; }

# is_patient SECONDS PID...: adds the time since the last call, and fails at the limit.
is_patient() {
  seconds=$1 earlier=$waited waited=$(($(date +%s) - since))
  shift
  is_busy "$@" || slept=$((slept + waited - earlier))
  [ "$slept" -lt "$seconds" ] && [ "$waited" -lt $((seconds + busy_seconds)) ]
}

# is_busy PID...: whether a thread of one of these processes can run (R), or waits for a disk (D).
is_busy() {
  for busy; do ! grep -qs '^State:.[RD]' /proc/"$busy"/task/*/status || return 0; done
  return 1
}

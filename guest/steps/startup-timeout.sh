#!/bin/sh
# Functions that wait for a component to start. On a loaded machine, a healthy process can need
# minutes. It is then running, or waiting for the CPU or the disk, whereas a stuck process sleeps.
# So only the time spent sleeping counts against the timeout.

# Extra time for a busy process. The startup probe of a static pod kills it after about this long.
busy_seconds=300

# begin_wait: resets `waited`, the elapsed seconds, and `slept`, those that count.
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

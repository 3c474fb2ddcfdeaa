#!/bin/sh
# Runs guest/steps/restart-static-pods.sh as a unit, or waits for the one that runs, and prints its `failure`. Runs over SSH. Exit 1: it has not
# come to an end, and the next run continues it. This script goes on if quorate is killed, so quorate removes the folder once it has the result.
#   trial   its folder, with the script in `run`
#   unit    name of the unit
#   begins  not empty for a new restart. Otherwise only one that has begun is completed, and this prints `continued` first
: "${trial:?}" "${unit:?}" "${begins?}"

is_running() { systemctl is-active --quiet "$unit"; }

if [ -z "$begins" ]; then
  is_running || { [ -e "$trial/previous" ] && [ -e "$trial/run" ]; } || { rm -rf "$trial"; exit; }
  echo continued
fi
[ -e "$trial/ended" ] || is_running ||
  systemd-run --quiet --collect --unit="$unit" --property=Type=exec --property=StandardError="append:$trial/errors" /bin/sh "$trial/run" || exit 1
while is_running; do sleep 0.3; done
[ -e "$trial/ended" ] || { tail -n 5 "$trial/errors" >&2; exit 1; }
[ ! -e "$trial/failure" ] || cat "$trial/failure"

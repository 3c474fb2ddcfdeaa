#!/bin/sh
# Stops the systemd unit of a component. It stays stopped until it is started again.
. ./program.sh

inject() { find_processes && systemctl stop "$unit"; }

effect() {
  ! systemctl is-active -q "$unit" || { echo "$unit is active"; return 1; }
  processes_ended
}

undo() { start_again; }
undone() { runs_again; }

"$1"

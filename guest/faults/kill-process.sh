#!/bin/sh
# Terminates every process of a component with a signal: KILL as in a crash, TERM as in a clean
# stop. systemd or the kubelet restarts the component.
: "${signal:?}"
. ./program.sh

inject() { find_processes && signal_remembered "$signal" processes; }
effect() { processes_ended; }
undo() { start_again; }
undone() { runs_again; }

"$1"

#!/bin/sh
# Stops the etcd leader like a planned change. First, /readyz of the API server on this machine
# fails while the server still responds, until every balancer has detected that. Then the leadership
# moves to another member, and the member gets SIGTERM.
: "${balancers_see_seconds:?}"
. ./program.sh
. ./etcd.sh

inject() {
  server=$(pids kube-apiserver kube-system | head -n 1)
  if [ -n "$server" ]; then
    kill -TERM "$server"
    sleep "$balancers_see_seconds"
  fi

  successor=$(ctl "$OTHERS" endpoint status 2>/dev/null | head -n 1 | cut -d, -f2 | tr -d ' ')
  if [ -z "$successor" ] || ! ctl "$LOCAL" move-leader "$successor" > /dev/null; then
    echo 'the leader did not move' >&2
    return 1
  fi
  find_processes && signal_remembered TERM processes
}

effect() { processes_ended; }
undo() { start_again; }
undone() { runs_again; }

"$1"

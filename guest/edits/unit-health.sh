#!/bin/sh
# Finds out whether a unit runs with its new configuration. Runs over SSH.
# Requires guest/observe/fatal-lines.sh before it.
#   unit    a systemd unit
#   verb    workers: prints the child processes of the unit, before a reload
#           await: waits until the unit is healthy; otherwise prints the reason and exits with 1
#           log: prints its last fatal log line
#   before  for await after a reload of a proxy: the output of workers
: "${unit:?}" "${verb:?}" "${before?}"

max_polls=240 # quarters of a second

fail() { echo "$1" >&2; exit 1; }
property() { systemctl show --property="$1" --value "$unit"; }
workers() { grep -ls "^PPid:[[:space:]]*$(property MainPID)\$" /proc/[0-9]*/status | cut -d/ -f3; }

# haproxy and nginx keep their previous workers if they reject a configuration.
has_new_worker() {
  for worker in $(workers); do echo "$before" | grep -qx "$worker" || return 0; done
  return 1
}

# is_healthy QUARTERS: whether the unit is healthy, given that its main process has run for this
# many quarters of a second.
is_healthy() {
  case $unit in
    # The kubelet checks some settings after it has opened this port. The user may have moved the
    # port.
    kubelet.service)
      [ "$1" -ge 8 ] && {
        curl -sf --noproxy '*' -o /dev/null --max-time 1 http://127.0.0.1:10248/healthz ||
          [ "$1" -ge 60 ]
      }
      ;;
    keepalived.service | pacemaker.service) [ "$1" -ge 4 ] ;;
    haproxy.service | nginx.service) [ -z "$before" ] || has_new_worker ;;
    # The others tell systemd when they are ready.
    *) true ;;
  esac
}

await() {
  # The socket restarts haproxy only if that runs.
  if [ "$unit" = quorate-api.socket ]; then
    unit=haproxy.service
    [ "$(property ActiveState)" != inactive ] || exit 0
  fi

  [ -z "$before" ] || max_polls=60

  last_pid='' steady=0 starts=0 polls=0 restarts=$(property NRestarts)
  while [ $polls -lt $max_polls ]; do
    state=$(property ActiveState) pid=$(property MainPID)
    case $state in failed | inactive) fail "it is $state" ;; esac
    if [ "$state" = active ] && [ "$pid" = "$last_pid" ]; then
      steady=$((steady + 1))
    else
      steady=0
    fi
    [ "$state" = active ] && is_healthy $steady && exit 0

    [ "$pid" = 0 ] || [ "$pid" = "$last_pid" ] || { last_pid=$pid; starts=$((starts + 1)); }
    if [ $starts -gt 4 ] || [ "$(property NRestarts)" -gt $((restarts + 4)) ]; then
      fail 'it ends again after each start'
    fi
    polls=$((polls + 1))
    sleep 0.25
  done

  [ -z "$before" ] || fail 'it still runs with the previous configuration'
  fail "it is $state, but not healthy"
}

case $verb in
  workers) workers ;;
  await) await ;;
  log) unit_lines "$unit" --since=-3min | last_line ;;
esac

#!/bin/bash
# Written by quorate. Health check of the load balancer on this machine: exit status 0 while it works. When it fails, the virtual IP moves.
# It asks no API server, because a slow one must not move the address. It also fails while reach-watch finds this machine cut off.
#
# Started by keepalived once a second, with these arguments (vrrp_script in keepalived.conf):
#   unit=haproxy      systemd unit of the load balancer
#   port=8404         port on loopback where it responds
#   path=/ready       and the path
#   probes=4          probes in one run: keepalived cannot start a check more often than once a second
#   interval_ms=250   from one probe to the next
#   timeout_ms=200    time limit for the response to a probe
#   fall=2            failures in a row that fail the run
#   restart_ms=600    time that a load balancer gets to start again after a crash, before the address moves
#
# Probes use /dev/tcp of bash, so no program is started for them. keepalived ends a run that hangs.
for parameter; do declare "$parameter"; done
: "${unit:?}" "${port:?}" "${path:?}" "${probes:?}" "${interval_ms:?}" "${timeout_ms:?}" "${fall:?}" "${restart_ms:?}"
printf -v timeout '%d.%03d' $((timeout_ms / 1000)) $((timeout_ms % 1000))
trap '' PIPE # A load balancer that closes the connection early has failed; it must not end this script.

# 0: it responds, 1: it does not respond, 2: it rejects connections.
probe() {
  exec 3<> "/dev/tcp/127.0.0.1/$port" || return 2
  printf 'GET %s HTTP/1.0\r\n\r\n' "$path" >&3
  local line=
  IFS= read -r -t "$timeout" line <&3
  exec 3>&-
  [[ $line == HTTP/1.?' 200'* ]]
} 2>/dev/null

exec 4<> <(:) # Never readable: reading from it with a timeout waits without starting a program.
now() { us=${EPOCHREALTIME/[.,]/}; }
wait_until() {
  now
  (($1 <= us)) || { printf -v us '%d.%06d' $((($1 - us) / 1000000)) $((($1 - us) % 1000000)); read -r -t "$us" -u 4; }
}

# After a crash, systemd restarts the load balancer at once. If the address moved meanwhile, the waiting connections would be lost.
# A load balancer that was stopped on purpose does not restart.
restarted() {
  now
  local until=$((us + restart_ms * 1000))
  while ((us < until)); do
    case $(systemctl is-active "$unit.service") in
      inactive | failed) return 1 ;;
      # nginx closes its port first, and then waits for its connections.
      deactivating) [[ $(systemctl show --property SubState --value "$unit.service") != stop ]] || return 1 ;;
    esac
    read -r -t 0.050 -u 4
    probe
    (($? == 2)) || return 0
    now
  done
  return 1
}

# A keepalived that hangs starts no checks. quorate reads this time in seconds (guest/observe/balancer-facts.sh).
echo "$EPOCHSECONDS" > /run/keepalived-check

now
begin=$us failures=0
for ((n = 0; n < probes; n++)); do
  # Counted from the beginning, so that the timeout of a failed probe does not delay the next one.
  wait_until $((begin + n * interval_ms * 1000))
  [[ ! -e /run/quorate-reach/cut-off ]] || exit 1
  probe
  case $? in
    0) failures=0 ;;
    2) restarted || exit 1 ;;
    *) ((++failures < fall)) || exit 1 ;;
  esac
done
# When the last probe failed, one more decides.
((failures == 0)) || probe || { (($? == 2)) && restarted; }

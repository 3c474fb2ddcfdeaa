#!/bin/bash
# Written by quorate. Removes the virtual IP from its holder before the other balancers can start it. Pacemaker alone would be too late: a
# minority first elects a coordinator, and a Corosync that hangs or finds no stable membership reports nothing.
# Started by systemd (quorate-quorum-watch.service). /etc/quorate/virtual-ip sets
#   look_ms   how often the holder tests whether Corosync's token arrives
#   lease_ms  how long it keeps the address without a token
#   consensus_ms, outsider_consensus_ms  Corosync's wait for missing members, with and without a quorum
# shellcheck source=/dev/null
. /etc/quorate/virtual-ip
: "${look_ms:?}" "${lease_ms:?}" "${consensus_ms:?}" "${outsider_consensus_ms:?}"
turn=/run/quorate-turn ring=/run/quorate-ring # See the agent.
agent=/usr/lib/ocf/resource.d/quorate/turn
printf -v look '%d.%03d' $((look_ms / 1000)) $((look_ms % 1000))

# Unlike the time of day, the uptime never jumps.
now() {
  read -r ms _ < /proc/uptime
  ms=$((10#${ms/./} * 10))
}

quorum() {
  stdbuf -oL corosync-quorumtool -m -i 2>&1 | sed -n -u 's/^Ring ID:/Ring:/p; /^Quorate:/p'
  echo Ended:
}

tokens() {
  exec 4<> <(:) # Never readable: reading from it with a timeout waits without starting a program.
  while :; do
    [ ! -e $turn ] || corosync-cmapctl -m stats -g stats.srp.orf_token_rx 2> /dev/null
    read -r -t "$look" -u 4
  done
}

# Pacemaker here may still believe that it has the address, and would claim it when it meets the others again. systemd starts it anew.
let_go() {
  $agent let-go
  echo "Removed the virtual IP, and ending Pacemaker: $1."
  systemctl kill --signal=KILL pacemaker.service
  exit 1
}

# If only two balancers cannot reach each other, both compete for the third again and again, and the one that waits less wins. With equal
# times, no membership lasts long enough to start the address. So the one that has lost waits longer from then on.
set_consensus() {
  local wait_ms=$outsider_consensus_ms
  [ "$quorate" = No ] || wait_ms=$consensus_ms
  corosync-cmapctl -s totem.consensus u32 "$wait_ms" &
}

# Both can hang, so they run beside the loop that keeps the time.
exec 3< <(quorum & tokens)
quorate='' members='' count='' seen='' pause=0.25
while :; do
  kind='' value=''
  read -r -t $pause -u 3 kind value
  now
  case $kind in
    Ring:) [ "$value" = "$members" ] || { members=$value; echo "$members $ms" > $ring; } ;;
    Quorate:) [ "$value" = "$quorate" ] || { quorate=$value; set_consensus; } ;;
    Ended:) [ ! -e $turn ] || let_go 'Corosync does not answer'; exit 1 ;;
  esac
  if ! read -r controller 2> /dev/null < $turn; then
    seen='' pause=0.25
    continue
  fi
  : "${seen:=$ms}"
  pause=0.1
  # The lease is tested before it is renewed: a machine that was frozen finds old tokens in its queue.
  if [ "$quorate" = No ]; then
    let_go 'this balancer is not in a majority'
  elif ((ms - seen > lease_ms)); then
    let_go "no token of Corosync for $((ms - seen)) ms"
  elif [ ! -d "/proc/$controller" ]; then
    let_go 'the controller of Pacemaker has ended'
  elif [[ $kind == stats.* && $value != "$count" ]]; then
    count=$value seen=$ms
  fi
done

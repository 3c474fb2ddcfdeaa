#!/bin/sh
# Written by quorate. The resource agent ocf:quorate:turn. It runs on the holder of the virtual IP, which starts after it. It replaces
# fencing by time: a holder that is cut off lets go (quorum-watch), and the next one waits until that must have happened.
# Started
#   by Pacemaker, with start, stop, monitor or meta-data
#   by quorum-watch, and by systemd when Corosync or Pacemaker has ended, with let-go, which removes the addresses
#   by systemd when Pacemaker has ended, with ended
# /etc/quorate/virtual-ip sets
#   addresses  the virtual IPs
#   margin_ms  how long a member that Corosync has lost may still have them
#   look_ms    the same for a member of which only Pacemaker has ended
turn=/run/quorate-turn # Exists from start to stop, and contains the process id of Pacemaker's controller.
ring=/run/quorate-ring # Corosync's present membership, and the uptime in milliseconds at which it began. Written by quorum-watch.

settings() {
  # shellcheck source=/dev/null
  . /etc/quorate/virtual-ip
  : "${addresses:?}" "${margin_ms:?}" "${look_ms:?}"
}

# Whether each member takes part or has left in order. cibadmin exits with 105 if nothing matches.
nobody_is_lost() {
  absent="not(@join='member') or @crmd='offline' or @crmd='0' or @in_ccm='false' or @in_ccm='0'"
  cibadmin --query --no-children --xpath "//node_state[not(@expected='down') and ($absent)]" > /dev/null 2>&1
  [ $? = 105 ]
}

# Pacemaker has used up a part of the margin for its own decision.
wait_for_lost_members() {
  present=$(corosync-quorumtool -s -i | sed -n 's/^Ring ID: *//p')
  read -r uptime _ < /proc/uptime
  left=$margin_ms
  if read -r known since 2> /dev/null < $ring && [ "$known" = "$present" ]; then left=$((since + margin_ms - ${uptime%.*}${uptime#*.}0)); fi
  sleep "$((left > look_ms ? left : look_ms))e-3"
}

case $1 in
  start)
    settings
    nobody_is_lost || wait_for_lost_members
    pidof -s pacemaker-controld > $turn.new && mv $turn.new $turn || exit 1
    ;;
  stop) rm -f $turn ;;
  monitor) [ -e $turn ] || exit 7 ;;
  let-go)
    # Without the turn, an address on this machine belongs to another program.
    [ -e $turn ] || exit 0
    settings
    for address in $addresses; do
      ip -o -4 address show to "$address/32" | while read -r _ interface _ found _; do ip -4 address del "$found" dev "$interface"; done
    done
    ;;
  ended)
    # If only Pacemaker has failed, the others may still send it an action, and wait a minute for the result. They stop waiting when this member
    # leaves Corosync. systemd starts both again. quorate removes the turn before it ends Pacemaker itself.
    if [ -e $turn ] && [ "${SERVICE_RESULT:-}" != success ] && timeout 1 corosync-quorumtool -s > /dev/null 2>&1; then
      systemctl kill --kill-who=main corosync.service
    fi
    "$0" stop
    ;;
  meta-data)
    cat << 'END'
<?xml version="1.0"?>
<resource-agent name="turn" version="1.0">
  <version>1.1</version>
  <longdesc lang="en">Starts when a lost holder of the virtual IP must have removed it.</longdesc>
  <shortdesc lang="en">The turn to hold the virtual IP</shortdesc>
  <parameters/>
  <actions>
    <action name="start" timeout="30s"/>
    <action name="stop" timeout="20s"/>
    <action name="monitor" timeout="20s" interval="5s"/>
    <action name="meta-data" timeout="5s"/>
  </actions>
</resource-agent>
END
    ;;
  *) exit 3 ;;
esac

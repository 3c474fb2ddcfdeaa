#!/bin/sh
# Written by quorate. The resource agent ocf:quorate:turn. It runs on the holder of the virtual IP, which starts after it. It replaces
# fencing by time: a holder that is cut off lets go (quorum-watch), and the next one waits until that must have happened.
# Started
#   by Pacemaker, with start, stop, monitor or meta-data
#   by quorum-watch, and by systemd when Corosync or Pacemaker has ended, with let-go
# /etc/quorate/virtual-ip sets
#   addresses  the virtual IPs
#   margin_ms  how long to wait for a missing member
turn=/run/quorate-turn # Exists from start to stop, and contains the process id of Pacemaker's controller.
over=/run/quorate-turn-over

settings() {
  # shellcheck source=/dev/null
  . /etc/quorate/virtual-ip
  : "${addresses:?}" "${margin_ms:?}"
}

# Whether each member takes part or has left in order. cibadmin exits with 105 if nothing matches.
nobody_is_lost() {
  absent="not(@join='member') or @crmd='offline' or @crmd='0' or @in_ccm='false' or @in_ccm='0'"
  cibadmin --query --no-children --xpath "//node_state[not(@expected='down') and ($absent)]" > /dev/null 2>&1
  [ $? = 105 ]
}

case $1 in
  start)
    settings
    nobody_is_lost || sleep "${margin_ms}e-3"
    pidof -s pacemaker-controld > $turn.new && rm -f $over && mv $turn.new $turn || exit 1
    ;;
  stop) rm -f $turn $over ;;
  monitor)
    [ -e $turn ] || exit 7
    [ ! -e $over ] || { echo 'ocf-exit-reason:this balancer had lost contact with the majority' >&2; exit 1; }
    ;;
  let-go)
    # Without the turn, an address on this machine belongs to another program.
    [ -e $turn ] || exit 0
    settings
    : > $over
    for address in $addresses; do
      ip -o -4 address show to "$address/32" | while read -r _ interface _ found _; do ip -4 address del "$found" dev "$interface"; done
    done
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
    <action name="monitor" timeout="20s" interval="1s"/>
    <action name="meta-data" timeout="5s"/>
  </actions>
</resource-agent>
END
    ;;
  *) exit 3 ;;
esac

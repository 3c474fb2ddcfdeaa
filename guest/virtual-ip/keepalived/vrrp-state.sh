#!/bin/sh
# Written by quorate. Keeps the state of each VRRP instance in /run/keepalived-state-INSTANCE, where quorate reads it: MASTER, BACKUP or FAULT.
# Started with the instance and its state
#   by keepalived at each change: INSTANCE api-10.99.0.10 MASTER 250   (notify in keepalived.conf)
#   by systemd when keepalived has ended: INSTANCE api ENDED   (ExecStopPost in keepalived.service.d/quorate.conf)
instance=$2 state=$3
if [ "$state" = ENDED ]; then
  # A clean stop removes the virtual IP. After a kill it stays, and packets arrive, until another machine has taken over and keepalived
  # starts again. After any other end, keepalived may never restart, so the address is removed here.
  case $SERVICE_RESULT in
    success | signal) ;;
    *)
      sed -n '/virtual_ipaddress.* {/,/}/s/ dev / /p' /etc/keepalived/keepalived.conf |
        while read -r address interface; do ip address del "$address" dev "$interface" 2>/dev/null; done
      ;;
  esac
  rm -f /run/keepalived-state-*
  exit 0
fi
file=/run/keepalived-state-$instance
echo "$state" > "$file.$$" && mv "$file.$$" "$file"
exit 0

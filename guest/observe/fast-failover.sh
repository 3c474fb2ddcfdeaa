#!/bin/sh
# Prints `ready` if the service fast-failover works. Otherwise prints the state of its unit, and on
# a second line the last line of its log. Runs over SSH.
#   unit   its systemd unit
#   ready  the file that exists while it works
: "${unit:?}" "${ready:?}"

if [ -e "$ready" ]; then
  echo ready
  exit 0
fi

systemctl is-active "$unit"
journalctl --quiet --no-pager --output=cat --lines=1 --since=-1min --identifier="${unit%.service}"
exit 0

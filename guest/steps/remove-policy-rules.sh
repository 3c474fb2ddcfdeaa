#!/bin/sh
# Removes the rules of kube-network-policies from a node after its DaemonSet was deleted. Runs over
# SSH.
# Exit 3: the process still reads its queue, so the rules stay.
#   table     its table in the family inet
#   queue     number of its queue
#   patience  seconds to wait for the end of the process
: "${table:?}" "${queue:?}" "${patience:?}"

while grep -qs "^ *$queue " /proc/net/netfilter/nfnetlink_queue; do
  [ "$patience" -gt 0 ] || exit 3
  patience=$((patience - 1))
  sleep 1
done

! nft list tables inet | grep -qx "table inet $table" || nft delete table inet "$table"

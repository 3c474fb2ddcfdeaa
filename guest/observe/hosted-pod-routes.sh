#!/bin/sh
# Prints "in-place" when this node has its routes to the pods of a cluster that it hosts. Runs over
# SSH; changes nothing.
#   sums         lines of sha256sum for the files
#   unit         unit that sets the routes
#   pod_subnet   subnet of all pods of that cluster
#   nodes        number of its nodes
: "${sums:?}" "${unit:?}" "${pod_subnet:?}" "${nodes:?}"

echo "$sums" | sha256sum -c --status 2>/dev/null &&
  systemctl is-active -q "$unit" && systemctl is-enabled -q "$unit" &&
  [ "$(ip -4 route show proto 115 root "$pod_subnet" | wc -l)" = "$nodes" ] && echo in-place
exit 0

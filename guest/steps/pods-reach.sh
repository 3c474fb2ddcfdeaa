#!/bin/sh
# Opens TCP connections from the networks of some pods on this node, and sends nothing. Runs over
# SSH. Prints `endpoint` if a pod reaches the endpoint, and `server` for each pod that reaches only
# an API server.
#   endpoint, server  ADDRESS/PORT
: "${endpoint:?}" "${server:?}"

reaches() { nsenter --net="$1" timeout 3 bash -c ": < /dev/tcp/$2" 2>/dev/null; }
for network in $(find /run/netns -name 'cni-*' 2>/dev/null | head -n 3); do
  if reaches "$network" "$endpoint"; then
    echo endpoint
    break
  fi

  ! reaches "$network" "$server" || echo server
done

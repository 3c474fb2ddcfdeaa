#!/bin/sh
# Stops the services of this machine before it reboots or leaves the cluster, in an order that
# causes the shortest outage: the virtual IP moves first, then the API server completes its requests
# while its etcd member still responds. Runs over SSH after guest/faults/functions.sh.
#   programs   components to stop, as groups separated by spaces. The components of a group are
#              separated by commas, and stop at the same time
#   patience   timeout for each group, in seconds
#   managers   a line for each virtual IP manager: its configuration file and its services
: "${programs:?}" "${patience:?}" "${managers:?}"

# A manager releases the virtual IP when it stops. Otherwise another balancer takes over only after
# it has missed this one.
echo "$managers" | while read -r config units; do
  [ -e "/var/lib/quorate/written$config" ] || grep -qs '^# Written by quorate' "$config" || continue
  # shellcheck disable=SC2086 # a list
  systemctl stop $units 2>/dev/null
done

# The kubelet would restart the static pods.
systemctl stop kubelet.service 2>/dev/null

for group in $programs; do
  names=$(echo "$group" | tr ',' ' ')
  # shellcheck disable=SC2046,SC2086 # lists
  kill $(own_pids $names) 2>/dev/null || continue
  tries=0
  # shellcheck disable=SC2086 # a list
  while [ -n "$(own_pids $names)" ] && [ "$tries" -lt $((patience * 10)) ]; do
    tries=$((tries + 1))
    sleep 0.1
  done
done

true

#!/bin/sh
# Removes the rules of kube-proxy from a node after its DaemonSet was deleted. They would keep
# sending requests to pods that no longer exist.
# Runs over SSH. Exit 3: a kube-proxy still runs, so the rules stay.
#   patience  seconds to wait for the end of kube-proxy
: "${patience:?}"

# Other clusters on this host have their own network namespace.
while pgrep --ns $$ --nslist net -x kube-proxy > /dev/null; do
  [ "$patience" -gt 0 ] || exit 3
  patience=$((patience - 1))
  sleep 1
done

for family in ip ip6; do
  ! nft list tables "$family" | grep -qx "table $family kube-proxy" ||
    nft delete table "$family" kube-proxy || exit 1
done

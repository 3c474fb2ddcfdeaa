#!/bin/sh
# Finds or removes what kube-proxy has left on a node in the modes iptables and ipvs. Open
# connections continue, because the kernel tracks them.
# Runs over SSH.
#   verb      find: prints a line if something is left; remove: waits until kube-proxy serves with
#             nftables, then removes it;
#             clear: removes it at once
#   patience  seconds to wait
: "${verb:?}" "${patience:?}"

# Other chains with this prefix belong to the kubelet and to network plugins.
chains='KUBE-(SERVICES|EXTERNAL-SERVICES|NODEPORTS|NODE-PORT|POSTROUTING|FORWARD|PROXY-[A-Z]+|LOAD-BALANCER|IPVS-[A-Z-]+|SOURCE-RANGES-FIREWALL|(SVC|SVL|SEP|EXT|FW)-[A-Z0-9]+)'
variants='iptables-nft iptables-legacy ip6tables-nft ip6tables-legacy'
rules() { "$1-save" 2>/dev/null; }

if [ "$verb" = find ]; then
  for variant in $variants; do ! rules "$variant" | grep -qE "^:$chains " || echo "$variant"; done
  [ ! -e /sys/class/net/kube-ipvs0 ] || echo ipvs
  exit 0
fi

until [ "$verb" = clear ] || nft list map ip kube-proxy service-ips 2>/dev/null | grep -q goto; do
  [ "$patience" -gt 0 ] || {
    echo 'kube-proxy has not started with nftables on this node' >&2
    exit 1
  }
  patience=$((patience - 1))
  sleep 1
done

for variant in $variants; do
  rules "$variant" | grep -qE "^:$chains " || continue
  # Only these chains and the jumps to them: a network plugin may change other rules at any time.
  rules "$variant" | awk -v own="^$chains\$" '
    /^\*/ { print; unused = "" }
    /^:/ && substr($1, 2) ~ own { print ":" substr($1, 2) " - [0:0]"; unused = unused "-X " substr($1, 2) "\n" }
    $1 == "-A" && $2 !~ own && $NF ~ own { sub(/^-A/, "-D"); print }
    $1 == "COMMIT" { printf "%s", unused; print }
  ' | "$variant-restore" --noflush -w 5 || exit 1
done

[ ! -e /sys/class/net/kube-ipvs0 ] || ip link delete kube-ipvs0

#!/bin/sh
# Written by quorate. Sets host names, kernel settings and routes of this machine. Does not change correct settings, so it can run at any time.
# Started at boot, and when one of its files has changed, by quorate-network.service, with these variables from /etc/quorate/network:
#   CLUSTER      name of the cluster
#   ADDRESS      address of this machine
#   API_ADDRESS  address where pods reach the API, if the load balancer of each node listens there
#   MACHINES, PORTS, PODS, PLUGIN_*, IPVS_SERVICES   see firewall.sh
#   POD_SUBNET   subnet of all pods, if quorate connects them; then /etc/quorate/pod-routes holds a route to each other node
: "${CLUSTER:?}" "${ADDRESS:?}"
failed=0

modules='overlay nf_conntrack'
# Other network plugins can connect pods with a bridge. Never load it without need: it also sends the packets of virtual machines on a bridge
# through the firewall of the host.
[ -z "$PODS" ] || [ -n "$POD_SUBNET" ] || modules="$modules br_netfilter"
[ -z "$IPVS_SERVICES" ] || modules="$modules ip_vs ip_vs_rr"
# A container uses the kernel of its host.
# shellcheck disable=SC2086 # a list
[ -e /run/systemd/container ] || modprobe -qa $modules 2>/dev/null
sysctl -q -e -p /etc/sysctl.d/90-quorate.conf
# Closes a connection to an unresponsive peer after about 90 seconds instead of 15 minutes. A lower limit belongs to the owner of the host.
retries=/proc/sys/net/ipv4/tcp_retries2
read -r limit < $retries
[ "$limit" -le 8 ] || echo 8 > $retries
# Services need a large connection table, and kube-proxy does not change it. A larger one belongs to the owner of the host.
table=/proc/sys/net/netfilter/nf_conntrack_max
if [ -n "$PODS" ] && [ ! -e /run/systemd/container ] && [ "$(cat $table 2>/dev/null)" -lt 262144 ] 2>/dev/null; then echo 262144 > $table; fi

# The names only save time, so a file that its owner has made immutable stops nothing. The file keeps its mode, and a link stays a link.
block="/^# quorate begin $CLUSTER\$/,/^# quorate end $CLUSTER\$/"
hosts=$(realpath -m /etc/hosts)
new=$hosts.quorate
if ! sed -n "${block}p" "$hosts" | cmp -s - /etc/quorate/hosts; then
  # A file that is mounted cannot be replaced, only written. The second expression ends the last line.
  { cp -p "$hosts" "$new" && { sed -e "${block}d" -e "\$a\\" "$hosts" && cat /etc/quorate/hosts; } > "$new" &&
    { mv -f "$new" "$hosts" 2>/dev/null || cat "$new" > "$hosts"; }; } || echo '/etc/hosts does not list the machines of the cluster' >&2
  rm -f "$new"
fi

if [ -n "$API_ADDRESS" ]; then
  # With scope "host" the address is never the source of a packet that leaves this machine.
  ip -4 address replace "$API_ADDRESS/32" dev lo scope host || failed=1
fi

if [ -n "$POD_SUBNET" ]; then
  # This protocol number identifies quorate's routes in the kernel's table.
  protocol=114
  routes=/etc/quorate/pod-routes
  # Routes to nodes that are no longer in the cluster file stay, because these nodes have pods until they are deleted.
  sed "s/.*/route replace & proto $protocol/" $routes | ip -4 -force -batch - || failed=1
  # Pods that an earlier version of quorate started are on a bridge, and look for newer pods there.
  [ ! -e /proc/sys/net/ipv4/conf/cni0 ] || echo 1 > /proc/sys/net/ipv4/conf/cni0/proxy_arp

  # Pods see each other's addresses. Everything else sees the address of the node.
  nft -f - <<END || failed=1
table ip quorate
delete table ip quorate
table ip quorate {
  chain postrouting {
    type nat hook postrouting priority srcnat; policy accept;
    ip saddr $POD_SUBNET ip daddr != $POD_SUBNET ip daddr != 224.0.0.0/4 masquerade
  }
}
END
fi

"${0%/*}/firewall" open || echo 'the firewall of this host took no rules for the cluster' >&2

# systemd-networkd removes addresses and routes that are not its own when it restarts, as each of its upgrades does.
link=$(ip -o -4 address show to "$ADDRESS" | cut -d : -f 1)
file=$(sed -n 's/^NETWORK_FILE=//p' "/run/systemd/netif/links/$link" 2>/dev/null)
if [ -n "$file" ] && ! grep -qs '^KeepConfiguration' "$file" "$file.d"/*; then
  folder=/run/systemd/network/$(basename "$file").d
  mkdir -p "$folder" && printf '[Network]\nKeepConfiguration=static\n' > "$folder/quorate.conf"
fi
conf=/run/systemd/networkd.conf.d/quorate.conf
if [ -n "$file" ] && [ ! -e $conf ]; then
  mkdir -p "${conf%/*}" && printf '[Network]\nManageForeignRoutes=no\n' > $conf
fi
exit $failed

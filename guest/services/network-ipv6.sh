#!/bin/sh
# Written by quorate. Does for IPv6 what network.sh does for IPv4, on a node with dual stack. Started by quorate-network.service, with these
# variables from /etc/quorate/network:
#   ADDRESS      IPv4 address of this machine
#   ADDRESS6     its IPv6 address
#   POD_SUBNET6  subnet of all pods, if quorate connects them; then /etc/quorate/pod-routes6 holds a route to each node
: "${ADDRESS:?}" "${ADDRESS6:?}"
failed=0
interface_of() { ip -o address show to "$1" | awk '{ print $2; exit }'; }
# At boot, an address from a router advertisement may come later.
interface=$(interface_of "$ADDRESS6")
interface=${interface:-$(interface_of "$ADDRESS")}

# A host that forwards would ignore its routers from now on, and lose its default route.
for link in $interface $(ip -6 route show proto ra | sed -n 's/.* dev \([^ ]*\).*/\1/p'); do
  setting=/proc/sys/net/ipv6/conf/$link/accept_ra
  [ "$(cat "$setting")" != 1 ] || echo 2 > "$setting"
done
setting=/proc/sys/net/ipv6/conf/all/forwarding
[ "$(cat $setting)" = 1 ] || echo 1 > $setting || failed=1

[ -n "$POD_SUBNET6" ] || exit $failed
# All nodes are on one link, even if their addresses have the prefix length 128, as those from DHCPv6 do.
awk -v link="$interface" '{ print "route replace", $0, ($2 == "via" ? "dev " link " onlink" : ""), "proto 114" }' /etc/quorate/pod-routes6 |
  ip -6 -force -batch - || failed=1
nft -f - <<END || failed=1
table ip6 quorate
delete table ip6 quorate
table ip6 quorate {
  chain postrouting {
    type nat hook postrouting priority srcnat; policy accept;
    ip6 saddr $POD_SUBNET6 ip6 daddr != $POD_SUBNET6 ip6 daddr != ff00::/8 masquerade
  }
  # The firewalls of other nodes know only ADDRESS6, but the kernel may choose any address of the interface: for the packets of this host,
  # and for those that kube-proxy has marked for masquerading.
  chain to_other_nodes {
    type nat hook postrouting priority srcnat - 1; policy accept;
    oifname "$interface" ip6 daddr $POD_SUBNET6 fib saddr type local snat to $ADDRESS6
    oifname "$interface" ip6 daddr $POD_SUBNET6 meta mark & 0x4000 != 0 snat to $ADDRESS6 fully-random
  }
}
END
exit $failed

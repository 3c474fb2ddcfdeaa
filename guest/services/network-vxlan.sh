#!/bin/sh
# Written by quorate. Sets up the VXLAN device that carries pod traffic between nodes. Does not
# interrupt a correct device, so it can run at any time. Started by quorate-network.service before
# the routes are set, with these variables from /etc/quorate/network:
#   ADDRESS         address of this machine. The tunnels use only its interface
#   VXLAN_DEVICE, VXLAN_PORT, VXLAN_MTU, VXLAN_MAC
#   VXLAN_ADDRESS   the source of this node's own packets to pods, so that replies take the tunnel
#   VXLAN_ADDRESS6  the same for IPv6, with dual stack
# /etc/quorate/vxlan-nodes has the IP address and the MAC address of each node.
: "${ADDRESS:?}" "${VXLAN_DEVICE:?}" "${VXLAN_PORT:?}" "${VXLAN_MTU:?}" "${VXLAN_MAC:?}" \
  "${VXLAN_ADDRESS:?}"
set -e

device=$VXLAN_DEVICE
nodes=/etc/quorate/vxlan-nodes
vni=114114

# VXLAN has no authentication, and the kernel listens on all interfaces. A forwarded packet must
# not reach the port either: masquerading would give a pod's packet the address of its node. The
# set has `typeof`, because an older nft, as in kube-proxy, crashes on other sets of a newer one.
restrict_port() {
  tunnel="udp dport $VXLAN_PORT @th,96,24 $vni"

  nft -f - <<END
table ip quorate_vxlan
delete table ip quorate_vxlan
table ip quorate_vxlan {
  set nodes {
    typeof ip saddr
    elements = { $(awk '{ printf "%s, ", $1 }' $nodes) }
  }
  chain input {
    type filter hook input priority -10; policy accept;
    $tunnel iifname != "$interface" counter drop
    $tunnel ip saddr != @nodes counter drop
  }
  chain forward {
    type filter hook forward priority -10; policy accept;
    $tunnel counter drop
  }
}
END
}

create_device() {
  case $(ip -d -o link show "$device" 2>/dev/null) in
    *" id $vni local $ADDRESS dev $interface "*) return ;;
    ?*) ip link delete "$device" ;;
  esac

  ip link add "$device" address "$VXLAN_MAC" type vxlan id $vni local "$ADDRESS" \
    dev "$interface" dstport "$VXLAN_PORT" nolearning
}

configure_device() {
  # The device then keeps the largest MTU that its interface allows.
  ip link set "$device" mtu "$VXLAN_MTU" ||
    echo "spec.network.mtu is larger than the MTU of $interface" >&2

  ip link set "$device" up
  ip -4 address replace "$VXLAN_ADDRESS/32" dev "$device"
  [ -z "$VXLAN_ADDRESS6" ] || ip -6 address replace "$VXLAN_ADDRESS6/128" dev "$device" nodad
}

# for_peers REPLACEMENT: prints it for each other node, with \1 as IP address and \2 as MAC address.
for_peers() { sed "/ $VXLAN_MAC\$/d; s/\(.*\) \(.*\)/$1/" $nodes; }

add_peers() {
  for_peers "fdb replace \2 dev $device dst \1 self permanent" | bridge -batch -
  for_peers "neighbour replace \1 lladdr \2 dev $device nud permanent" | ip -batch -
  [ -z "$VXLAN_ADDRESS6" ] ||
    for_peers "neighbour replace fe80::\1 lladdr \2 dev $device nud permanent" | ip -batch -
}

# A cloud gives the address of a removed node to another machine, which must get no pod traffic.
remove_previous_peers() {
  bridge fdb show dev "$device" |
    awk -v device="$device" '
      NR == FNR { is_node[$1] = 1; next }
      $2 == "dst" && !is_node[$3] { print "fdb delete", $1, "dev", device, "self" }' $nodes - |
    bridge -batch -
}

interface=$(ip -o -4 address show to "$ADDRESS" | awk '{ print $2; exit }')
[ -n "$interface" ] || { echo "no interface has $ADDRESS" >&2; exit 1; }

restrict_port
create_device
configure_device
add_peers
remove_previous_peers

#!/bin/sh
# Adds the virtual IP to a machine that is not a balancer, and announces it on the network.
: "${address:?}" "${virtual_ip:?}"
. ./functions.sh

has_virtual_ip() { ip -o -4 addr show | grep -qF " $virtual_ip/32 "; }

inject() {
  device=$(
    ip -o -4 addr show |
      awk -v a="$address" '{ split($4, x, "/"); if (x[1] == a) { print $2; exit } }'
  )
  ip addr add "$virtual_ip/32" dev "$device" || return 1
  arping -q -U -c 3 -w 3 -I "$device" "$virtual_ip" ||
    arping -q -A -c 3 -w 3 -I "$device" "$virtual_ip" || true
}

effect() {
  has_virtual_ip || { echo "does not have $virtual_ip"; return 1; }
  echo "has $virtual_ip beside its holder"
}

undo() {
  device=$(ip -o -4 addr show | awk -v a="$virtual_ip/32" '$4 == a { print $2; exit }')
  [ -z "$device" ] || ip addr del "$virtual_ip/32" dev "$device"
}

undone() {
  ! has_virtual_ip || { echo "still has $virtual_ip"; return 1; }
  echo "does not have $virtual_ip"
}

"$1"

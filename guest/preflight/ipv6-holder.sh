#!/bin/sh
# Prints `has` if this machine has an IPv6 address, otherwise the MAC address of the neighbour that
# has it, or nothing. Runs over SSH.
#   address  IPv6 address
#   own      IPv6 address of this machine
: "${address:?}" "${own:?}"

[ -z "$(ip -o -6 address show to "$address")" ] || { echo has; exit 0; }
interface=$(ip -o -6 address show to "$own" | awk '{ print $2; exit }')
[ -n "$interface" ] || exit 0

# `use` makes the kernel ask the link, as a packet to that address would.
ip -6 neigh flush to "$address"
ip -6 neigh replace "$address" dev "$interface" use nud none
sleep 1.2
ip -6 neigh show to "$address" | sed -n 's/.*lladdr \([^ ]*\).*/\1/p'

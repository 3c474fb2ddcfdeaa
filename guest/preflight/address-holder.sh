#!/bin/sh
# Prints the MAC address of the machine that has an IPv4 address, or nothing. Run by `quorate up`
# and `apply` before a running cluster gets another virtual IP.
#   address    IPv4 address
#   network    Perl script that sends a packet to it
: "${address:?}" "${network:?}"

# Removes a cached entry of another machine that used this address before.
ip -4 neigh flush to "$address" 2>/dev/null
perl -e "$network" "$address" >/dev/null
ip -4 neigh show to "$address" | sed -n 's/.*lladdr \([^ ]*\).*/\1/p'

#!/bin/sh
# Drops packets with nftables. The match `all` matches every packet.
#   incoming, outgoing  matches, one per line, for packets at the machine's network interface. They
#                       can match ARP and pod traffic, but not loopback
#   loopback            matches for packets that the machine sends to itself
#   lookup              a name that `effect` resolves, so that there is a DNS query to drop
# SSH always works, so that the fault can be reverted: its port, and the search for the neighbours
# that lead to the connected peers (ARP, and neighbour discovery of IPv6), are accepted first.
: "${address:?}" "${ssh_port?}" "${table:?}" "${incoming?}" "${outgoing?}" "${loopback?}" \
  "${lookup?}"
. ./functions.sh

# rules MATCHES: prints a rule for each match that counts and drops its packets.
rules() { printf '%s\n' "$1" | sed '/^$/d; s/^all$//; s/$/ counter name dropped drop/'; }

# next_hops: addresses of the neighbours that lead to the IPv4 peers of SSH. A peer in another
# network is behind a router.
next_hops() {
  for peer in $(
    ss -Htn state established "( sport = :$ssh_port )" |
      awk '{ sub(/:[0-9]+$/, "", $4); gsub(/[][]/, "", $4); sub(/^::ffff:/, "", $4); print $4 }' |
      grep -v : | sort -u
  ); do
    router=$(ip -o -4 route get "$peer" 2>/dev/null | sed -n 's/.* via \([0-9.]*\) .*/\1/p')
    echo "${router:-$peer}"
  done | sort -u
}

# Requires Linux 5.16.
outgoing_chain() {
  cat <<END
  chain outgoing {
    type filter hook egress device $device priority -500; policy accept;
    tcp sport $ssh_port accept
    arp daddr ip { $neighbours } accept
    $discovery
$(rules "$outgoing")
  }
END
}

drop_at_interface() {
  device=$(
    ip -o -4 addr show |
      awk -v a="$address" '{ split($4, x, "/"); if (x[1] == a) { print $2; exit } }'
  )
  [ -n "$device" ] || { echo "no interface has $address" >&2; return 1; }

  # By default, use the port of the current SSH sessions.
  [ -n "$ssh_port" ] ||
    ssh_port=$(
      ss -Htnp state established | sed -n 's/^[0-9]* *[0-9]* *[^ ]*:\([0-9]*\) .*"sshd.*/\1/p' |
        head -n 1
    )
  ssh_port=${ssh_port:-22}
  neighbours=$(next_hops | paste -sd, -)
  neighbours=${neighbours:-127.0.0.1}

  # Neighbour discovery is accepted only if SSH needs it, and never to all hosts: an isolated holder
  # would keep attracting the traffic of the second virtual IP.
  discovery=
  ! ss -Htn state established "( sport = :$ssh_port )" | awk '{ print $4 }' | grep -v '^.::ffff:' |
    grep -q '^\[' ||
    discovery='icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 daddr != ff02::1 accept'

  nft -f - <<END
table netdev $table
delete table netdev $table
table netdev $table {
  counter dropped {
  }
  chain incoming {
    type filter hook ingress device $device priority -500; policy accept;
    tcp dport $ssh_port accept
    arp saddr ip { $neighbours } accept
    $discovery
$(rules "$incoming")
  }
$([ -z "$outgoing" ] || outgoing_chain)
}
END
}

drop_at_loopback() {
  nft -f - <<END
table inet $table
delete table inet $table
table inet $table {
  counter dropped {
  }
  chain own {
    type filter hook output priority -400; policy accept;
    oif != lo accept
$(rules "$loopback")
  }
}
END
}

inject() {
  [ -z "$incoming$outgoing" ] || drop_at_interface || return 1
  [ -z "$loopback" ] || drop_at_loopback
}

effect() {
  nft list tables 2>/dev/null | grep -q "$table" || { echo 'no rule is in force'; return 1; }
  [ -z "$lookup" ] || timeout 1 getent ahostsv4 "$lookup" > /dev/null

  packets=0
  for family in netdev inet; do
    count=$(
      nft list counter "$family" "$table" dropped 2>/dev/null |
        sed -n 's/.*packets \([0-9]*\).*/\1/p'
    )
    packets=$((packets + ${count:-0}))
  done

  [ "$packets" -gt 0 ] || { echo 'rules are in force, no packet was dropped yet'; return 1; }
  echo "$packets packets dropped"
}

undo() {
  for family in netdev inet; do nft delete table "$family" "$table" 2>/dev/null; done
  return 0
}

undone() {
  ! nft list tables 2>/dev/null | grep "$table" || return 1
  echo 'no rule is left'
}

"$1"

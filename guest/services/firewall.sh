#!/bin/sh
# Written by quorate. Allows the traffic of this cluster in the firewall of the host. Inserts rules at run time before the existing rules,
# in every chain that may drop packets. Does not change other rules or files. Not for firewalld, which does not allow other programs to
# change its tables. Called by the network services of quorate.
#   $1         open, close, check (whether all rules exist), or list (chains that may drop packets: FAMILY TABLE CHAIN HOOK)
#   PODS       pod subnet, if this host runs pods
#   MACHINES   addresses of all machines in the cluster, separated by commas
#   PORTS      ports that machines and pods use on this host, separated by commas
#   PLUGIN_TCP, PLUGIN_UDP, PLUGIN_PROTOCOLS   ports and IP protocols that a network plugin uses between machines, separated by commas
#   PODS6, MACHINES6   the same for IPv6, with dual stack
#   IPVS_SERVICES   subnets of Services, separated by commas, if kube-proxy makes them addresses of this host
#   WITHOUT_KUBE_PROXY   not empty if the network plugin provides Services. Conntrack then cannot tell which packets it has translated
#   TABLES     output of `nft list tables`, if the caller has it
verb=$1

# Network plugins enforce NetworkPolicy in these tables of nftables, and in these chains of iptables. A rule that accepts all packets of pods
# before them would switch that off. kube-proxy rejects connections to Services without pods in its chains, and drops invalid packets.
plugin_tables='^(calico|cilium|antrea|kube-?router|kube-network-policies|kindnet|kube-ovn|ovn-kubernetes)'
plugin_chains='-j (cali-|CILIUM_|ANTREA-|KUBE-ROUTER-|KUBE-NWPLCY-|KUBE-POD-FW-|WEAVE-NPC|AZURE-NPM|KUBE-(SERVICES|EXTERNAL-SERVICES|FORWARD|PROXY-FIREWALL|IPVS-FILTER))'

# Prints the chains of each table that filter packets to or through this host, with $1 = drops only if the table may drop packets: a chain can
# drop packets in another chain of its table. Tables of network plugins are no firewall.
# Never reads the table of kube-proxy, which has thousands of rules in a large cluster.
chains() {
  echo "${TABLES-$(nft list tables 2>/dev/null)}" | while read -r _ family table; do
    case $family/$table in
      */quorate* | */kube-proxy | */cni_hostport | */firewalld) ;;
      ip/* | ip6/* | inet/*)
        [ "$family" != ip6 ] || [ -n "$MACHINES6" ] || [ "$verb" = close ] || continue
        awk -v table="$table" -v plugins="$plugin_tables" 'BEGIN { exit table ~ plugins }' || continue
        nft list table "$family" "$table" 2>/dev/null | awk -v table="$family $table" -v drops="$1" '
          $1 == "chain" { chain = $2 }
          $1 == "type" && $2 == "filter" && ($4 == "input" || $4 == "forward") { found = found table " " chain " " $4 "\n" }
          /(^|[^A-Za-z0-9_])(drop|reject)([^A-Za-z0-9_]|$)/ { drops = "" }
          END { if (drops != "drops") printf "%s", found }'
        ;;
    esac
  done
}

# Prints the rules of a chain that iptables manages, and fails for others. It can only read its tables if all rules were added with iptables,
# and nft does not show the comments of these rules.
iptables_rules() {
  case "$1 $2 $3" in
    'ip filter INPUT' | 'ip filter FORWARD' | 'ip6 filter INPUT' | 'ip6 filter FORWARD') "$1tables" -w 5 -S "$3" 2>/dev/null ;;
    *) false ;;
  esac
}

# Removes the rules of quorate from a chain, except those with the comment in $kept.
remove() {
  if rules=$(iptables_rules "$@"); then
    # shellcheck disable=SC2086 # words of a rule
    echo "$rules" | grep -vw "${kept:-quorate-none}" | sed -n '/--comment quorate-/s/^-A/-D/p' | while read -r rule; do "$1tables" -w 5 $rule; done
  else
    nft -a list chain "$1" "$2" "$3" 2>/dev/null | grep -vw "${kept:-quorate-none}" | sed -n '/quorate-/s/.* handle //p' |
      while read -r handle; do nft delete rule "$1" "$2" "$3" handle "$handle"; done
  fi
}

insert() {
  if rules=$(iptables_rules "$@"); then
    position=$(echo "$rules" | awk -v plugins="$plugin_chains" '/^-A/ { n++; if ($0 ~ plugins) last = n } END { print last + 1 }')
    # shellcheck disable=SC2086 # words of a rule
    "$1tables" -w 5 -I "$3" "$position" $4 -m comment --comment "$mark" -j ACCEPT
  else
    # shellcheck disable=SC2086
    nft insert rule "$1" "$2" "$3" $5 accept comment "\"$mark\""
  fi
}

# allow_pods FAMILY TABLE CHAIN: pods get packets from pods and machines, replies, and what a Service or a host port has translated. The
# rules of the host decide about all other packets to the address of a pod.
allow_pods() {
  insert "$1" "$2" "$3" "-s $pods" "$ip saddr $pods" || return 1
  if [ -n "$WITHOUT_KUBE_PROXY" ]; then
    insert "$1" "$2" "$3" "-d $pods" "$ip daddr $pods"
    return
  fi
  insert "$1" "$2" "$3" "-s $machines -d $pods" "$ip saddr { $machines } $ip daddr $pods" &&
    insert "$1" "$2" "$3" "-d $pods -m conntrack --ctstate DNAT" "$ip daddr $pods ct status dnat" &&
    insert "$1" "$2" "$3" "-d $pods -m conntrack --ctstate ESTABLISHED,RELATED" "$ip daddr $pods ct state established,related"
}

# allow_family FAMILY TABLE CHAIN HOOK: passes each rule in two formats, for iptables and for nftables. The rules are for the addresses in `pods`
# and `machines`, whose family is `ip`.
# shellcheck disable=SC2153 # PORTS and PLUGIN_UDP come from the environment.
allow_family() {
  if [ "$4" = forward ]; then
    [ -z "$pods" ] || allow_pods "$@"
    return
  fi
  [ "$ip" = ip6 ] || insert "$1" "$2" "$3" "-s $machines -p vrrp" "ip saddr { $machines } ip protocol 112" || return 1
  for source in "$machines" $pods; do
    for protocol in tcp udp; do
      insert "$1" "$2" "$3" "-s $source -p $protocol -m multiport --dports $PORTS" "$ip saddr { $source } $protocol dport { $PORTS }" || return 1
    done
  done
  for subnet in $(echo "$IPVS_SERVICES" | tr , ' '); do
    case $ip/$subnet in ip/*.* | ip6/*:*) insert "$1" "$2" "$3" "-d $subnet" "$ip daddr $subnet" || return 1 ;; esac
  done
  # begin MORE_PORTS: the user's ports as PROTOCOL:PORTS:SOURCE, separated by spaces. The source `cluster` stands for machines and pods.
  for entry in $MORE_PORTS; do
    protocol=${entry%%:*} sources=${entry##*:} ports=${entry#*:}
    ports=${ports%:*}
    if [ "$sources" = cluster ]; then sources="$machines $pods"; elif [ "$ip" = ip6 ]; then continue; fi
    for source in $sources; do
      insert "$1" "$2" "$3" "-s $source -p $protocol --dport $(echo "$ports" | tr - :)" "$ip saddr { $source } $protocol dport $ports" || return 1
    done
  done
  # end MORE_PORTS
  [ -n "$PLUGIN_TCP" ] || return 0
  for entry in "tcp $PLUGIN_TCP" "udp $PLUGIN_UDP"; do
    protocol=${entry% *} ports=${entry#* }
    insert "$1" "$2" "$3" "-s $machines -p $protocol -m multiport --dports $ports" "$ip saddr { $machines } $protocol dport { $ports }" || return 1
  done
  for protocol in $(echo "$PLUGIN_PROTOCOLS" | tr , ' '); do
    insert "$1" "$2" "$3" "-s $machines -p $protocol" "$ip saddr { $machines } meta l4proto $protocol" || return 1
  done
}

# shellcheck disable=SC2153 # from the environment
allow() {
  ip=ip pods=$PODS machines=$MACHINES
  [ "$1" = ip6 ] || allow_family "$@" || return 1
  ip=ip6 pods=$PODS6 machines=$MACHINES6
  [ "$1" = ip ] || [ -z "$machines" ] || allow_family "$@"
}

is_open() {
  if [ "$4" = forward ] && [ -z "$PODS" ]; then return 0; fi
  { iptables_rules "$@" || nft list chain "$1" "$2" "$3"; } | grep -q "$mark"
}

# Rules can also be in a chain that dropped packets earlier.
if [ "$1" = close ]; then found=$(chains); else found=$(chains drops); fi
# Most machines have no firewall of their own.
[ -n "$found" ] || exit 0
if [ "$1" = list ]; then
  echo "$found"
  exit
fi

# Two services can run this script at the same time.
exec 9> /run/lock/quorate-firewall && flock 9

# Identifies the rules. It changes with the machines or ports, so that old rules are replaced. Increase the number with each change of
# the rules themselves.
mark=quorate-$(echo "2 $WITHOUT_KUBE_PROXY $PODS $MACHINES $PORTS$PLUGIN_TCP$PLUGIN_UDP$PLUGIN_PROTOCOLS$PODS6$MACHINES6$IPVS_SERVICES" | cksum | cut -d ' ' -f 1)
# begin MORE_PORTS
mark=quorate-$(echo "$mark $MORE_PORTS" | cksum | cut -d ' ' -f 1)
# end MORE_PORTS

# shellcheck disable=SC2086 # the words of a chain
case $1 in
  close) echo "$found" | while read -r chain; do remove $chain; done ;;
  check) echo "$found" | while read -r chain; do is_open $chain || exit 1; done ;;
  open)
    echo "$found" | {
      failed=0
      while read -r chain; do
        # The previous rules stay until the new ones exist, so that no packet is dropped in between.
        is_open $chain || { allow $chain && kept=$mark && remove $chain; } || failed=1
      done
      exit $failed
    }
    ;;
esac

#!/bin/sh
# Deletes what Cilium and flannel leave on a host when their pods are gone. Cilium's programs would
# go on redirecting connections, and the configuration of either plugin would come before that of
# the next cluster.

# Deletes the chains of iptables whose names match $1, with the rules that jump to them, and the
# tables that have no other rule then.
remove_chains() {
  for family in ip ip6; do
    for table in raw mangle nat filter; do
      ruleset=$(nft -a list table $family $table 2>/dev/null) || continue
      echo "$ruleset" | awk -v table="$family $table" -v own="^($1)" '
        $1 == "table" || $1 == "}" || NF == 0 { next }
        $1 == "chain" { chain = $2; if (chain ~ own) { print "flush chain", table, chain; chains[chain] }; next }
        $1 == "type" { if ($0 !~ /policy accept/) others++; next }
        chain ~ own { next }
        { for (i = 1; i < NF; i++) if ($i ~ /^(jump|goto)$/ && $(i + 1) ~ own) { print "delete rule", table, chain, "handle", $NF; next }; others++ }
        END { for (chain in chains) { print "delete chain", table, chain; found = 1 }; if (found && !others) print "delete table", table }
      ' | nft -f -
    done
  done
}

remove_cilium() {
  # Removing its pin unloads a BPF program. Before Linux 6.6, those on the host's interfaces are tc
  # filters.
  rm -rf /sys/fs/bpf/cilium /sys/fs/bpf/tc/globals/cilium_*
  for link in /sys/class/net/*; do
    for direction in ingress egress; do
      tc filter show dev "${link##*/}" $direction 2>/dev/null |
        awk '/ cil_/ { print $5 }' | while read -r priority; do
        tc filter del dev "${link##*/}" $direction pref "$priority"
      done
    done
  done

  for link in cilium_host cilium_vxlan cilium_geneve cilium_wg0 lxc_health; do
    ip link delete $link 2>/dev/null
  done

  for table in 2004 2005; do
    ip -4 rule delete table $table 2>/dev/null
    ip -4 route flush table $table 2>/dev/null
  done

  # Cilium moves the rule for local addresses behind its own.
  [ -n "$(ip -4 rule list pref 0)" ] || {
    ip -4 rule add pref 0 table local && ip -4 rule delete pref 100 table local
  }
  umount /run/cilium/cgroupv2 2>/dev/null
  rm -rf --one-file-system /run/cilium

  # Cilium renames the CNI configuration of other tools, such as podman.
  for file in /etc/cni/net.d/*.cilium_bak; do
    [ ! -e "$file" ] || mv "$file" "${file%.cilium_bak}"
  done

  rm -f /etc/cni/net.d/05-cilium.conflist /etc/sysctl.d/99-zzz-override_cilium.conf \
    /opt/cni/bin/cilium-cni
}

remove_flannel() {
  for link in flannel.1 flannel-wg; do ip link delete $link 2>/dev/null; done
  nft delete table ip flannel-ipv4 2>/dev/null
  rm -rf /run/flannel /etc/cni/net.d/10-flannel.conflist /opt/cni/bin/flannel
}

# remove_pod_interfaces SUBNET: deletes the interfaces of the pods of the plugin `routed`.
remove_pod_interfaces() {
  ip -4 route show root "$1" | awk '$2 == "dev" && $3 ~ /^veth/ { print $3 }' |
    xargs -rn 1 ip link delete 2>/dev/null
}

# remove_plugins CHAINS: also deletes the chains with this prefix, unless it is empty. A flannel
# that still runs is a service of the user.
remove_plugins() {
  chains=$1
  [ ! -e /opt/cni/bin/cilium-cni ] || { chains="$chains|(OLD_)?CILIUM_"; remove_cilium; }
  [ ! -e /opt/cni/bin/flannel ] || systemctl is-active --quiet flanneld.service || {
    chains="$chains|FLANNEL-"
    remove_flannel
  }
  [ -z "$chains" ] || remove_chains "${chains#|}"
}

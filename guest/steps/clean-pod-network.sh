#!/bin/sh
# Removes previous pod networks from a node that has the files of the new one, and starts that.
# Prints the CNI configurations of unknown plugins that it has renamed. Runs over SSH, and can be
# repeated. Requires guest/leave/plugins.sh before it.
#   mode             the new network: routed, vxlan or plugin
#   may_have_plugin  not empty if a plugin of the user may have run here
#   pod_subnet       subnet of all pods
#   cni_config       path of quorate's CNI configuration
#   records          directory with the copies of quorate's files
: "${mode:?}" "${may_have_plugin?}" "${pod_subnet:?}" "${cni_config:?}" "${records:?}"

remove_files() { for path in "$@"; do rm -f "$path" "$records$path" || exit 1; done; }

# The device goes before the rules that protect its port.
remove_vxlan() {
  [ ! -e /sys/class/net/quorate-vxlan ] || ip link delete quorate-vxlan || exit 1
  nft delete table ip quorate_vxlan 2>/dev/null
  remove_files /etc/quorate/vxlan-nodes /usr/local/libexec/quorate/network-vxlan
}

remove_routed() {
  remove_files "$cni_config" /etc/quorate/pod-routes /etc/quorate/pod-routes6
  for family in ip ip6; do nft delete table $family quorate 2>/dev/null; done

  # The new plugin gives out the same addresses.
  remove_pod_interfaces "$pod_subnet"
  rm -rf /var/lib/cni/networks/quorate
}

# containerd uses the first configuration by name.
set_aside_earlier_configs() {
  printf '%s\n' "${cni_config%/*}"/* "$cni_config" | LC_ALL=C sort | while read -r config; do
    case $config in
      "$cni_config") break ;;
      *.conf | *.conflist | *.json) mv "$config" "$config.set-aside" && echo "$config" ;;
    esac
  done
}

# It would restart the network service, which starts it again at the end.
systemctl stop quorate-network-watch.service

if [ -n "$may_have_plugin" ]; then
  remove_plugins '' > /dev/null
  ip link delete cni0 2>/dev/null
  rm -rf /var/lib/cni/networks/cbr0
  [ "$mode" = plugin ] || set_aside_earlier_configs
fi

[ "$mode" = vxlan ] || remove_vxlan
[ "$mode" != plugin ] || remove_routed
for family in 4 6; do ip -$family route flush proto 114 2>/dev/null; done

systemctl reset-failed quorate-network.service quorate-network-watch.service 2>/dev/null
systemctl restart quorate-network.service || {
  journalctl --unit quorate-network.service --lines 10 --output cat >&2
  exit 1
}

#!/bin/sh
# Written by quorate. Restores pod routes and firewall rules that were removed, for example when systemd-networkd restarts, a firewall reloads
# its rules, or an interface goes down. Also IP forwarding, which a file of the host's owner can turn off. Started by quorate-network-watch.service.
newline='
'
has_table() { case "$newline$tables$newline" in *"${newline}table $1 $2$newline"*) ;; *) false ;; esac; }
# `read` fails although it has read the number: the kernel returns only the first byte to a shell that reads one byte at a time.
is_on() { read -r on < "/proc/sys/net/$1"; [ "$on" = 1 ]; }
has_routes() { [ "$(ip "-$1" route show proto 114 | wc -l)" -ge "$(wc -l < "/etc/quorate/$2")" ]; }
ipv4_is_whole() { is_on ipv4/ip_forward && { [ -z "$POD_SUBNET" ] || { has_routes 4 pod-routes && has_table ip quorate; }; }; }
ipv6_is_whole() { is_on ipv6/conf/all/forwarding && { [ -z "$POD_SUBNET6" ] || { has_routes 6 pod-routes6 && has_table ip6 quorate; }; }; }

# keep_host_ports FAMILY RULES: sets `rules` to the present table of the network plugin, or restores RULES if it is gone.
keep_host_ports() {
  has_table "$1" cni_hostport && rules=$(nft list table "$1" cni_hostport 2>/dev/null) && return
  rules=$2
  [ -z "$rules" ] || echo "$rules" | nft -f -
}

services=
host_ports=
host_ports6=
while sleep 5; do
  # The file can change while this script runs.
  set -a
  # shellcheck source=/dev/null
  . /etc/quorate/network
  set +a
  tables=$(nft list tables 2>/dev/null)
  [ -z "$PODS" ] || { ipv4_is_whole && { [ -z "$PODS6" ] || ipv6_is_whole; }; } || systemctl restart quorate-network.service
  # begin VXLAN: the port is open to everybody without the table, and the routes lead nowhere without the neighbours.
  { has_table ip quorate_vxlan && [ "$(ip -4 neighbour show dev "$VXLAN_DEVICE" nud permanent | wc -l)" -ge $(($(wc -l < /etc/quorate/vxlan-nodes) - 1)) ]; } ||
    systemctl restart quorate-network.service
  # end VXLAN
  TABLES=$tables "${0%/*}/firewall" open

  # kube-proxy writes all rules of Services when it starts, and after that only once an hour. Other clusters on this host have their own
  # network namespace.
  if has_table ip kube-proxy; then
    services=1
  elif [ -n "$services" ]; then
    pkill --ns $$ --nslist net -x kube-proxy
    services=
  fi

  # The network plugin adds the host ports of a pod only when the pod starts.
  keep_host_ports ip "$host_ports"
  host_ports=$rules
  keep_host_ports ip6 "$host_ports6"
  host_ports6=$rules
done

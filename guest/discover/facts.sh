#!/bin/sh
# Prints what runs on any Linux host, one fact for each line with tabs between its fields (src/discover/host-facts.ts). Changes nothing.
# programs: a regular expression for the names of processes. units: the services to ask for, besides those of these processes.
: "${programs:?}" "${units:?}"
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin:/opt/bin
tab=$(printf '\t')
lines() { sed "s/^/$1$tab/"; }

uname -n | lines hostname
uname -m | lines processor
# shellcheck disable=SC1091
(. /etc/os-release && echo "$ID $VERSION_ID") 2>/dev/null | lines os
ip -o -4 address show 2>/dev/null | lines address
ip -4 route show default 2>/dev/null | lines route
ip -4 neighbour show 2>/dev/null | lines neighbour
ss -Hltnp 2>/dev/null | lines listener
lines nonlocal </proc/sys/net/ipv4/ip_nonlocal_bind
[ ! -e /etc/quorate/applied.json ] || echo "applied${tab}yes"

network=$(readlink /proc/self/ns/net)
# shellcheck disable=SC2013
for pid in $(grep -lsxE "$programs" /proc/[0-9]*/comm | cut -d/ -f3); do
  at=/proc/$pid
  # Pods with a network of their own are applications, such as an ingress controller.
  [ "$(readlink "$at/ns/net")" = "$network" ] || continue
  read -r name <"$at/comm" || continue
  parent=$(sed -n 's/^PPid:[[:space:]]*//p' "$at/status")
  [ "$(cat "/proc/$parent/comm")" != "$name" ] || continue
  group=$(grep -E '^0::|name=systemd' "$at/cgroup" | tail -n 1)
  case $group in *.service) units="$units ${group##*/}" ;; esac
  place=container
  [ "$(stat -Lc %d:%i "$at/root")" != "$(stat -Lc %d:%i /)" ] || place=host
  printf 'process\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n' "$pid" "$name" "$place" "$group" "$(readlink "$at/exe")" "$(readlink "$at/cwd")" \
    "$(base64 -w0 "$at/cmdline")" "$(grep -z '^ETCD_' "$at/environ" | grep -zviE '^[^=]*password' | base64 -w0)"
done 2>/dev/null

# The property UnitFileState is outdated after `systemctl enable --no-reload`, so is-enabled is asked.
# shellcheck disable=SC2086
timeout 10 systemctl show -p Id,LoadState,ActiveState,MainPID,FragmentPath,DropInPaths,EnvironmentFiles,ExecStart -- $units 2>/dev/null |
  while read -r line; do
    printf '%s\n' "$line"
    case $line in Id=*) echo "UnitFileState=$(timeout 5 systemctl is-enabled -- "${line#Id=}" 2>/dev/null </dev/null)" ;; esac
  done | lines unit

# Only programs in root's own path are started, never the file of a process that was found.
version() { ! command -v "$1" >/dev/null || timeout 10 "$@" 2>&1 </dev/null | head -n 1 | lines "version$tab$1"; }
version kubelet --version
version kubeadm version -o short
version containerd --version
version runc --version
version crio --version
version etcd --version
version haproxy -v
version nginx -v
version keepalived --version
echo end

#!/bin/sh
# Prints what runs on any Linux host, one fact for each line with tabs between its fields
# (src/discover/host-facts.ts). Changes nothing.
#   programs  regular expression for process names
#   units     services to query, in addition to those of the matching processes
: "${programs:?}" "${units:?}"

PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin:/opt/bin
tab=$(printf '\t')
prefix_lines() { sed "s/^/$1$tab/"; }

uname -n | prefix_lines hostname
uname -m | prefix_lines processor
# shellcheck disable=SC1091
(. /etc/os-release && echo "$ID $VERSION_ID") 2>/dev/null | prefix_lines os
ip -o -4 address show 2>/dev/null | prefix_lines address
ip -4 route show default 2>/dev/null | prefix_lines route
ip -4 neighbour show 2>/dev/null | prefix_lines neighbour
ss -Hltnp 2>/dev/null | prefix_lines listener
prefix_lines nonlocal </proc/sys/net/ipv4/ip_nonlocal_bind
[ ! -e /etc/quorate/applied.json ] || echo "applied${tab}yes"

network=$(readlink /proc/self/ns/net)
# shellcheck disable=SC2013
for pid in $(grep -lsxE "$programs" /proc/[0-9]*/comm | cut -d/ -f3); do
  proc_dir=/proc/$pid
  # Pods with their own network namespace are applications, such as an ingress controller.
  [ "$(readlink "$proc_dir/ns/net")" = "$network" ] || continue

  read -r name <"$proc_dir/comm" || continue
  parent=$(sed -n 's/^PPid:[[:space:]]*//p' "$proc_dir/status")
  [ "$(cat "/proc/$parent/comm")" != "$name" ] || continue

  cgroup=$(grep -E '^0::|name=systemd' "$proc_dir/cgroup" | tail -n 1)
  case $cgroup in *.service) units="$units ${cgroup##*/}" ;; esac
  location=container
  [ "$(stat -Lc %d:%i "$proc_dir/root")" != "$(stat -Lc %d:%i /)" ] || location=host

  printf 'process\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n' "$pid" "$name" "$location" "$cgroup" \
    "$(readlink "$proc_dir/exe")" "$(readlink "$proc_dir/cwd")" \
    "$(base64 -w0 "$proc_dir/cmdline")" \
    "$(grep -z '^ETCD_' "$proc_dir/environ" | grep -zviE '^[^=]*password' | base64 -w0)"
done 2>/dev/null

# UnitFileState is outdated after `systemctl enable --no-reload`, so this queries is-enabled.
# shellcheck disable=SC2086
timeout 10 systemctl show \
  -p Id,LoadState,ActiveState,MainPID,FragmentPath,DropInPaths,EnvironmentFiles,ExecStart \
  -- $units 2>/dev/null |
  while read -r line; do
    printf '%s\n' "$line"
    case $line in
      Id=*)
        echo "UnitFileState=$(timeout 5 systemctl is-enabled -- "${line#Id=}" 2>/dev/null </dev/null)"
        ;;
    esac
  done | prefix_lines unit

# Only binaries in root's own path are started, never the file of a process that was found.
version() {
  ! command -v "$1" >/dev/null ||
    timeout 10 "$@" 2>&1 </dev/null | head -n 1 | prefix_lines "version$tab$1"
}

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

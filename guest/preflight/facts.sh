#!/bin/sh
# Prints the facts that decide whether this host can join a cluster, one per line with its name
# first. Runs over SSH before the first change, and changes nothing. Takes 1 to 2 s, because it
# measures the disk and waits for name servers. Requires the functions of guest/packages.
#   modules    required kernel modules, each with a path that exists if the module is loaded or
#              built in: NAME:PATH, separated by spaces
#   prerequisites  commands that the host must have, separated by spaces
#   programs   binaries whose packages would be installed, separated by spaces
#   units      systemd units to check, separated by spaces
#   configs    configuration files that may belong to the user, separated by spaces
#   disk       directory for the measurement of the write latency. Empty = not measured
#   address    address that must be unused. Empty = none
#   virtual_ip the address that this host may hold. Empty = none
#   latency, network   Perl scripts for these measurements
#   firewall   shell script that lists the firewall chains that may drop packets
: "${virtual_ip?}" "${modules?}" "${programs?}" "${units?}" "${configs?}" "${disk?}" "${address?}" \
  "${latency?}" "${network?}" "${firewall?}" "${prerequisites?}"

exec 2>/dev/null
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin

# Printed at the start and at the end, so that the duration of this script does not count as a clock
# difference.
echo "clock $(date +%s%N)"

[ -z "$disk" ] || perl -e "$latency" "$disk" &
# Removes a cached entry of another machine that used this address before.
[ -z "$address" ] || ip -4 neigh flush to "$address"
perl -e "$network" "$address" &

echo "processor $(uname -m)"
echo "kernel $(uname -r)"
# shellcheck source=/dev/null
. /etc/os-release
echo "os $ID ${VERSION_ID:--} $PRETTY_NAME"
if command -v apt-get > /dev/null; then
  echo packages apt
elif command -v dnf > /dev/null; then
  echo packages dnf
else
  echo packages none
fi

echo "systemd $(systemctl --version | sed -n '1s/^systemd \([0-9]*\).*/\1/p')"

# quorate needs these before it can install anything.
for program in $prerequisites; do
  command -v "$program" > /dev/null || echo "lacks $program"
done

! command -v perl > /dev/null ||
  perl -MErrno -MFcntl -MIO::Select -MIO::Socket::INET -MIO::Socket::UNIX -MIPC::Open3 \
    -MList::Util -MPOSIX -e 1 || echo lacks perl

[ -r /run/systemd/container ] && echo "container $(cat /run/systemd/container)"
echo "boot $(cat /proc/sys/kernel/random/boot_id)"
echo "cpus $(nproc)"
while read -r key value _; do
  case $key in MemTotal:) echo "memory $value" ;; SwapTotal:) echo "swap $value" ;; esac
done < /proc/meminfo

df -P -B1 /var/lib | { read -r _; read -r _ _ _ free _; echo "disk $free"; }
echo "cgroup $(stat -fc %T /sys/fs/cgroup)"

# A host that is permissive only until its next boot would lose the cluster then.
[ -e /sys/fs/selinux/enforce ] &&
  {
    grep -q 1 /sys/fs/selinux/enforce || grep -q '^SELINUX=enforcing' /etc/selinux/config
  } && echo "selinux enforcing"

[ -e /sys/kernel/security/apparmor ] && [ -e /sbin/apparmor_parser ] &&
  grep -q 1 /proc/sys/kernel/apparmor_restrict_unprivileged_unconfined && echo "apparmor stacks"

echo "ip $(ip -j -4 addr show)"
echo "ip6 $(ip -j -6 addr show scope global)"
echo "overcommit $(cat /proc/sys/vm/overcommit_memory)"
if command -v unattended-upgrade > /dev/null; then
  reboots=
  reboot_time=
  eval "$(apt-config shell reboots Unattended-Upgrade::Automatic-Reboot/b reboot_time Unattended-Upgrade::Automatic-Reboot-Time)"
  [ "$reboots" = true ] && echo "reboots ${reboot_time:-now}"
fi

grep -qE '^reboot *= *when-' /etc/dnf/automatic.conf && echo 'reboots now'
[ -z "$virtual_ip" ] ||
  echo "covering-routes $(ip -o -4 route list match "$virtual_ip" scope link | grep -c '^[0-9.]*/')"

# iptables rules need nft_compat, which RHEL 10 ships in a separate package.
command -v apt-get > /dev/null || modules="$modules nft_compat:/sys/module/nft_compat"
for module in $modules; do
  [ -e "${module#*:}" ] || modprobe -n -q "${module%:*}" || echo "no-module ${module%:*}"
done

missing=
for program in $programs; do
  command -v "$program" > /dev/null || { echo "no-program $program" && missing=yes; }
done

# The name of the package server must be resolved, except with a proxy.
if [ -n "$missing" ]; then
  server=$(packages_server)
  [ -z "$server" ] || timeout 5 getent ahosts "$server" > /dev/null || echo "unresolved $server"
fi

for unit in $units; do systemctl is-active -q "$unit" && echo "active $unit"; done
for file in $configs; do
  [ -r "$file" ] && IFS= read -r line < "$file" && case $line in
    '# Written by quorate'*) ;;
    *) echo "config $file" ;;
  esac
done

listeners() {
  ss -Hlnp "$2" | while read -r _ _ _ local _ users; do
    users=${users#*\"}
    echo "$1 $local ${users%%\"*}"
  done
}

listeners listens --tcp
listeners listens-udp --udp
if command -v nft > /dev/null; then
  sh -c "$firewall" firewall list | sed 's/^/drops /'
  echo "nft $(nft --version | sed 's/^nftables v\([0-9.]*\).*/\1/')"
  { nft -t list sets; nft -t list maps; } | awk '$1 == "table" { table = $3 } $1 == "set" || $1 == "map" { name = $2 } $1 == "type" { print "typed-set " table "/" name }'
elif iptables -S | grep -qwE 'DROP|REJECT'; then
  echo 'drops iptables'
fi

systemctl is-active -q firewalld && echo "trusts $(firewall-cmd --zone=trusted --list-sources)"
for path in /etc/kubernetes/manifests/*.yaml /var/lib/etcd/member /var/lib/kubelet/config.yaml \
  /etc/cni/net.d/*; do
  [ -e "$path" ] && echo "there $path"
done

# Directories in the containerd configuration that are not the default.
sed -nE "/^ *\\[/q; s/^ *(root|state) *= *[\"']([^\"']+).*/\\2/p" /etc/containerd/config.toml |
  while read -r directory; do
  case $(realpath -m "$directory") in
    "$(realpath -m /var/lib/containerd)" | "$(realpath -m /run/containerd)") ;;
    *) echo "containerd-folder $directory" ;;
  esac
done

for task in /run/containerd/io.containerd.runtime.v2.task/*/*; do
  [ -e "$task" ] && task=${task%/*} && echo "container-of ${task##*/}"
done

wait
[ -z "$address" ] ||
  ip -4 neigh show to "$address" | grep -o 'lladdr [^ ]*' | sed 's/lladdr/answers-at/'
echo "clock $(date +%s%N)"
exit 0

#!/bin/sh
# Sets up network and cgroups of a lab machine, as an installer, DHCP and a kernel of its own would have done.
# Started before everything else by quorate-lab-init.service with
#   ADDRESS   address of the machine with its prefix length
#   GATEWAY   default route
#   ADDRESS6  its IPv6 address, with dual stack
: "${ADDRESS:?}" "${GATEWAY:?}"

# The kubelet changes these settings, which all machines share with the computer: it would restart after a kernel error, and promise more
# memory than it has. So each machine gets plain files instead.
shared='kernel/panic kernel/panic_on_oops kernel/keys/root_maxbytes kernel/keys/root_maxkeys vm/overcommit_memory vm/panic_on_oom'
# Cilium changes these, and one of them cannot be changed back.
for setting in kernel/unprivileged_bpf_disabled kernel/timer_migration; do [ ! -e /proc/sys/$setting ] || shared="$shared $setting"; done
own=/run/quorate-lab
mkdir -p $own
# shellcheck disable=SC2086 # a list
(cd /proc/sys && cp $shared $own)
for setting in $shared; do echo "$own/${setting##*/} /proc/sys/$setting none bind"; done > $own/fstab
mount --all --fstab $own/fstab

for controller in cpu cpuacct cpuset memory devices freezer blkio pids systemd; do
  # None of them exists with version 2 of cgroups.
  [ ! -d /sys/fs/cgroup/$controller ] || mount -o remount,rw,bind /sys/fs/cgroup/$controller 2>/dev/null
done
mount --make-rshared /
# With IPv6 on, kube-proxy keeps a second set of rules and starts nft twice as often.
if [ -z "$ADDRESS6" ]; then
  echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6
  echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6
fi
ip -batch - <<END
link set lo up
address add $ADDRESS dev host0
link set host0 up
route add default via $GATEWAY
END
# The lab has no IPv6 router, so every address counts as a neighbour.
[ -z "$ADDRESS6" ] || { ip -6 address add "$ADDRESS6/64" dev host0 nodad && ip -6 route add default dev host0; }
echo 1 > /proc/sys/net/ipv4/ip_forward
exit 0

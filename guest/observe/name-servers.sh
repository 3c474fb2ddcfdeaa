#!/bin/sh
# Reads the name servers of a node and of its CoreDNS replicas. Runs over SSH, and changes nothing.
# Prints `node SERVER...` if the file can be read, and `replica UID PID SERVER...` for each replica
# whose process it finds.
#   file: the kubelet's resolvConf
#   pods: the UIDs of the replicas
: "${file?}" "${pods?}"

list_servers() { awk '$1 == "nameserver" && NF > 1 { printf " %s", $2 }' "$1" 2>/dev/null; }

if [ -n "$file" ] && servers=$(list_servers "$file"); then echo "node$servers"; fi

# The kubelet mounts files from the pod's directory, which is named after the UID.
for pid in $(pgrep -x coredns); do
  for uid in $pods; do
    grep -qsF "/$uid/" "/proc/$pid/mountinfo" || continue
    if servers=$(list_servers "/proc/$pid/root/etc/resolv.conf"); then
      echo "replica $uid $pid$servers"
    fi
  done
done

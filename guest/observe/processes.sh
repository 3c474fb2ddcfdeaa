#!/bin/sh
# Prints the running components of Kubernetes, one per line: process id, command line in base64.
# Changes nothing. Runs over SSH.

# Pods with their own network namespace belong to applications or to hosted clusters. The kernel
# cuts names at 15 characters.
host_network=$(readlink /proc/self/ns/net)
grep -lsxE 'kube-apiserver|kube-controller|kube-scheduler|kube-proxy|kubelet|etcd' \
  /proc/[0-9]*/comm | cut -d / -f 3 | sort -n |
  while read -r pid; do
    [ "$(readlink "/proc/$pid/ns/net")" != "$host_network" ] ||
      echo "$pid $(base64 -w 0 "/proc/$pid/cmdline" 2>/dev/null)"
  done

#!/bin/sh
# Prints the UID of each pod of the API that has a process on this machine. The kubelet names the
# cgroup of a pod after its UID, with underscores for systemd. Static pods have a UID without
# dashes, and are left out. Runs over SSH.
cat /proc/[0-9]*/cgroup 2>/dev/null |
  grep -oE 'pod[0-9a-f]{8}([-_][0-9a-f]{4}){3}[-_][0-9a-f]{12}' | cut -c4- | tr _ - | sort -u

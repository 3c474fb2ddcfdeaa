#!/bin/sh
# Prints the last fatal log line of a pod on this node. Runs over SSH, and changes nothing.
# Requires guest/observe/fatal-lines.sh before it.
#   uid  UID of the pod
: "${uid:?}"

find /var/log/pods/*_"$uid" -name '*.log' -size +0 -printf '%T@ %p\n' 2>/dev/null | sort -n |
  tail -n 2 | pod_lines '' | last_line

#!/bin/sh
# Prints the duration of each slow fdatasync of the etcd member in the last 10 minutes, one per
# line. etcd logs those that take over a second (etcd: wal.go, warnSyncDuration). The member is a
# static pod or a systemd service.
#   logs      directory with the logs of pods
#   limited   file whose time is the end of a drill's limit for the disk. Earlier changes do not
#             count.
: "${logs:?}" "${limited:?}"

from=$(($(date +%s) - 600))
if ended=$(stat -c %Y "$limited" 2>/dev/null) && [ "$ended" -gt "$from" ]; then from=$ended; fi
since=$(date -u -d "@$from" +%Y-%m-%dT%H:%M:%S)
{
  # The time is the first word of each line, and sorts as text.
  tail -q -n 2000 "$logs"/kube-system_etcd-*/etcd/*.log 2>/dev/null |
    awk -v since="$since" '$1 > since'
  [ ! -e /etc/systemd/system/etcd.service ] ||
    journalctl --quiet --unit=etcd --since="@$from" --output=cat --lines=2000 2>/dev/null
} | sed -n 's/.*"slow fdatasync","took":"\([^"]*\)".*/\1/p'

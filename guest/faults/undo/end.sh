#!/bin/sh
# Reverts the fault in whose folder this file is, and removes the folder when the fault is proven to be gone. Started by the timer of the
# fault, by `quorate heal`, or by hand. Can run repeatedly and in parallel. Retries for about 20 minutes, because the revert may need
# something that recovers later, such as the quorum of etcd.
dir=$(cd "$(dirname "$0")" && pwd) && cd "$dir" || exit 0
tries=0 seen=
while [ -d "$dir" ] && [ "$tries" -lt 60 ]; do
  flock -o lock sh fault.sh undo
  looks=0
  while [ -d "$dir" ] && [ "$looks" -lt 20 ]; do
    if seen=$(sh fault.sh undone); then
      echo "$seen"
      rm -rf "$dir"
      # No other fault is open, so nothing has to be reverted when the machine starts.
      ! rmdir "${dir%/*}" 2>/dev/null || rm -f /etc/systemd/system/quorate-undo.service /etc/systemd/system/*.wants/quorate-undo.service
      # On a host that quorate only observes, nothing else is in its folder.
      rmdir "${dir%/*/*}" 2>/dev/null
      exit 0
    fi
    looks=$((looks + 1))
    sleep 0.5
  done
  tries=$((tries + 1))
done
[ ! -d "$dir" ] || { echo "$seen"; exit 1; }

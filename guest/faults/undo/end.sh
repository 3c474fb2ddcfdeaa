#!/bin/sh
# Reverts the fault in whose directory this file is, and removes the directory when the fault is
# verified to be gone. Started by the timer of the fault, by `quorate heal`, or by hand. Can run
# repeatedly and in parallel. Retries for about 20 minutes, because the revert may need something
# that recovers later, such as the etcd quorum.
dir=$(cd "$(dirname "$0")" && pwd) && cd "$dir" || exit 0
tries=0 output=
while [ -d "$dir" ] && [ "$tries" -lt 60 ]; do
  flock -o lock sh fault.sh undo
  polls=0
  while [ -d "$dir" ] && [ "$polls" -lt 20 ]; do
    if output=$(sh fault.sh undone); then
      echo "$output"
      rm -rf "$dir"
      # No other fault is open, so nothing has to be reverted when the machine starts.
      ! rmdir "${dir%/*}" 2>/dev/null ||
        rm -f /etc/systemd/system/quorate-undo.service \
        /etc/systemd/system/*.wants/quorate-undo.service
      # On a host that quorate only observes, nothing else is in its directory.
      rmdir "${dir%/*/*}" 2>/dev/null
      exit 0
    fi
    polls=$((polls + 1))
    sleep 0.5
  done

  tries=$((tries + 1))
done

[ ! -d "$dir" ] || { echo "$output"; exit 1; }

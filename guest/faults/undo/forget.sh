#!/bin/sh
# Removes the timers and the directory of a fault that is gone, and after the last fault the service
# that reverts faults when the machine starts.
: "${dir:?}" "${unit:?}"

systemctl stop "$unit.timer" "$unit-prepare.timer" 2>/dev/null
rm -rf "$dir"
! rmdir "${dir%/*}" 2>/dev/null ||
  rm -f /etc/systemd/system/quorate-undo.service /etc/systemd/system/*.wants/quorate-undo.service
# On a host that quorate only observes, nothing else is in its directory.
rmdir "${dir%/*/*}" 2>/dev/null || true

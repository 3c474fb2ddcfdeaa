#!/bin/sh
# Starts the services of a feature that a machine needs, and removes the others. Prints why a service
# does not start. Runs over SSH.
#   wanted    units to enable and start, separated by spaces
#   unwanted  units to stop
#   files     files to delete with their records
: "${wanted?}" "${unwanted?}" "${files?}"

for unit in $unwanted; do systemctl disable --now --quiet "$unit" || exit 1; done
for file in $files; do rm -f "/var/lib/quorate/written$file" "$file" || exit 1; done
[ -z "$unwanted" ] || systemctl daemon-reload || exit 1
for unit in $wanted; do
  systemctl enable --no-reload --quiet "$unit" || exit 1
  systemctl start "$unit" 2> /dev/null && continue
  journalctl --sync
  journalctl --quiet --no-pager --output=cat --lines=1 --identifier="${unit%.service}" | grep . ||
    echo "$unit has failed"
done

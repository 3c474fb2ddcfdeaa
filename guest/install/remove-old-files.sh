#!/bin/sh
# Removes services and scripts that an earlier version of quorate installed under other names. Runs
# over SSH when their successors are installed.
#   units   previous units, one a line, each followed by the unit that replaces it
#   files   paths of previous scripts, separated by spaces
: "${units?}" "${files?}"

echo "$units" | while read -r old_unit successor; do
  [ -n "$old_unit" ] || continue
  # The successor starts first, so that there is no gap. If it is not installed, this machine does
  # not need it.
  if systemctl cat "$successor" > /dev/null 2>&1; then
    if systemctl is-enabled --quiet "$old_unit" 2>/dev/null; then
      systemctl enable --quiet "$successor" || exit 1
    fi
    if systemctl is-active --quiet "$old_unit"; then systemctl start "$successor" || exit 1; fi
  fi

  systemctl disable --now --quiet "$old_unit" 2>/dev/null
  rm -f "/etc/systemd/system/$old_unit"
done || exit 1

for file in $files; do rm -f "$file"; done
systemctl daemon-reload

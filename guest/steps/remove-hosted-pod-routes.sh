#!/bin/sh
# Removes the routes to the pods of a cluster that this node no longer hosts, and the unit that sets
# them. Runs over SSH. Safe to run if they do not exist.
#   unit      unit that sets the routes
#   program   its script
#   routes    its file of routes
: "${unit:?}" "${program:?}" "${routes:?}"

file=/etc/systemd/system/$unit
systemctl disable --now --quiet "$unit" 2>/dev/null

# systemd runs ExecStop only if the start succeeded.
# shellcheck disable=SC2046 # one word for each setting
[ ! -x "$program" ] || env $(sed -n 's/^Environment=//p' "$file") "$program" down
rm -f "$program" "$routes" "$file"
systemctl daemon-reload

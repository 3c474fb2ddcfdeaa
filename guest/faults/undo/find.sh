#!/bin/sh
# Prints what faults have left on this machine: `fault ID TITLE` for each directory,
# `table FAMILY NAME` for nftables rules, `timer UNIT`.
: "${root:?}" "${table_prefix:?}" "${unit_prefix:?}"

for dir in "$root"/*/; do
  [ -d "$dir" ] || continue
  dir=${dir%/}
  echo "fault ${dir##*/} $(cat "$dir/title" 2>/dev/null)"
done

nft list tables 2>/dev/null |
  sed -n "s/^table \([a-z]*\) \(${table_prefix}[a-z0-9_]*\)\$/table \1 \2/p"
systemctl list-units --plain --no-legend --all "${unit_prefix}*.timer" 2>/dev/null |
  sed -n "s/^ *\(${unit_prefix}[a-z0-9-]*\)\.timer .*/timer \1/p"
exit 0

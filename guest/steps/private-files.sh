#!/bin/sh
# Prints the files of a node that other users than root can access although the hardened profile
# forbids it, and those that are left of the profile. Runs over SSH.
#   private  patterns of files for root alone, separated by spaces
#   left     files to remove, separated by spaces
#   repairs  not empty: also corrects them
: "${private?}" "${left?}" "${repairs?}"

for path in $private; do
  [ -n "$(find "$path" -maxdepth 0 -type f -perm /077 2> /dev/null)" ] || continue
  echo "$path"
  [ -z "$repairs" ] || chmod go= "$path" || exit 1
done

for path in $left; do
  [ -e "$path" ] || continue
  echo "$path"
  [ -z "$repairs" ] || rm -f "$path" || exit 1
done

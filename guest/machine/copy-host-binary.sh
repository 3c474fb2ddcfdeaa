#!/bin/sh
# Saves an upload: if the host has installed or runs a binary with this name and digest, copies it
# to $to and prints "copied".
: "${name:?}" "${digest:?}" "${to:?}"

# The kernel keeps 15 characters of the name of a process.
running=$(grep -lsxF "$(printf %.15s "$name")" /proc/[0-9]*/comm | sed 's/comm$/exe/' | head -n 3)
for path in "/usr/local/bin/$name" $running; do
  if [ "$(sha256sum 2> /dev/null < "$path")" = "$digest  -" ] && install -m 755 "$path" "$to"; then
    echo copied
    break
  fi
done 2> /dev/null

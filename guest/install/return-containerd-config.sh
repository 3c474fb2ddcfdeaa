#!/bin/sh
# Returns the main configuration of containerd to the owner of the host. The first release of
# quorate replaced it.
#   config   its path
set -eu
: "${config?}"

head -n 1 "$config" 2> /dev/null | grep -q '^# Written by quorate' || exit 0
if [ -e "$config.before-quorate" ]; then mv -f "$config.before-quorate" "$config"; else rm "$config"; fi

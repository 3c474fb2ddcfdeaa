#!/bin/sh
# Prints the output of sha256sum for those of the files that exist. Runs over SSH.
#   paths  separated by spaces
: "${paths?}"
set -e

for path in $paths; do [ ! -f "$path" ] || sha256sum "$path"; done

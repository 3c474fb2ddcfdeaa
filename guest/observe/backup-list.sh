#!/bin/sh
# Prints `BYTES NAME` for each backup and each of its markers. Runs over SSH and changes nothing.
#   directory   where they are. It does not exist before the first backup
: "${directory:?}"

[ -e "$directory" ] || exit 0
find "$directory/" -ignore_readdir_race -maxdepth 1 -type f -name '*.tar.gz.age*' -printf '%s %f\n'

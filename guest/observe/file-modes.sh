#!/bin/sh
# Prints files and directories, each ended by a zero byte: type, mode, owner:group, path. Changes
# nothing. Runs over SSH.
#   trees  paths to list with all their content, one per line
#   paths  paths to list alone, one per line
: "${trees?}" "${paths?}"

# list [OPTION...]: for each path of standard input that exists.
list() {
  while IFS= read -r path; do
    [ ! -e "$path" ] || find -L "$path" "$@" -ignore_readdir_race -printf '%y %m %u:%g %p\0' ||
      return
  done
}

printf '%s\n' "$trees" | list && printf '%s\n' "$paths" | list -maxdepth 0

#!/bin/sh
# Copies files that are about to be replaced, each to its own path below a directory. Runs over SSH.
# Fails if a copy is not complete.
#   folder  only root can read it
#   paths   absolute paths, one per line
: "${folder:?}" "${paths:?}"
set -ef

umask 077
mkdir -p "$folder"
IFS='
'
for path in $paths; do
  mkdir -p "$folder${path%/*}"
  cp -pL --backup=numbered "$path" "$folder$path"
  sync -d "$folder$path"
done

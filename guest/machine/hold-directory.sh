#!/bin/sh
# Creates a private directory for a user, prints one line, and removes the directory when the
# standard input ends.
: "${folder:?}" "${user:?}"

# Remove directories left by earlier runs during which the host lost power.
find "${folder%/*}" -maxdepth 1 -name 'quorate-try-*' -user "$user" -mtime +0 -exec rm -rf {} +

mkdir -m 700 "$folder" || exit 1
trap 'rm -rf "$folder"' EXIT
trap 'exit 1' HUP PIPE TERM
chown "$user:$user" "$folder" || exit 1

echo ready
read -r _ || true

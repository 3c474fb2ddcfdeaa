#!/bin/sh
# Runs a script as a separate systemd unit and waits for its end. It also completes if the
# connection to this machine is lost, because an interrupted dpkg leaves packages that do not work.
# Runs over SSH.
#   unit    name of the unit
#   script  text of the script. Its output is shown if it fails
: "${unit:?}" "${script:?}"
set -eu

while systemctl is-active --quiet "$unit"; do sleep 1; done
files=/run/$unit
mkdir -p "$files"
printf '%s\n' "$script" > "$files/script"
systemd-run --quiet --wait --collect --unit="$unit" --setenv=LC_ALL=C \
  --property=StandardOutput="truncate:$files/log" --property=StandardError=inherit /bin/sh \
  "$files/script" && exit
tail -n 12 "$files/log" >&2
exit 1

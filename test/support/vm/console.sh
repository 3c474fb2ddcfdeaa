#!/bin/sh
# Runs in the virtual machine on its serial port. Each received line is a shell script in base64. The response is its exit status and its output in base64.
exec </dev/ttyS0 >/dev/ttyS0 2>/dev/null
stty raw -echo
mkdir -p /srv/quorate
mount LABEL=quorate /srv/quorate # A host does not have this disk.
echo 'ready'
while read -r script; do
  echo "$script" | base64 -d >/run/script
  sh /run/script >/run/output 2>&1 </dev/null
  echo "$? $(base64 -w 0 /run/output)"
done
# The connection was closed, because the tests have ended.
systemctl poweroff --force --force

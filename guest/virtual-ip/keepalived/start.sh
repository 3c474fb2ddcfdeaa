#!/bin/sh
# Starts keepalived, now and at each boot. Runs over SSH.
#   addresses  waits until keepalived holds these. Empty = does not wait
: "${addresses?}"
systemctl enable --now --quiet keepalived.service || exit 1
tries=0
for address in $addresses; do
  until grep -qsx MASTER "/run/keepalived-state-api-$address"; do
    tries=$((tries + 1))
    [ $tries -le 300 ] || { echo "keepalived does not take $address: journalctl -u keepalived" >&2; exit 1; }
    sleep 0.1
  done
done

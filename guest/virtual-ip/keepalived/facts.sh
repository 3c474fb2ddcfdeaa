#!/bin/sh
# Prints the state of keepalived, as a part of observe/balancer-facts.sh.
#   keepalived  its systemd service, or the name of its process if it is no service
: "${keepalived:?}"

echo "keepalived $(state_of "$keepalived")"

# The state of an instance that was removed from the configuration stays FAULT.
sed -n 's/^vrrp_instance \([^ ]*\) .*/\1/p' /etc/keepalived/keepalived.conf |
  while read -r instance; do
  read -r state < "/run/keepalived-state-$instance" && [ "$state" = FAULT ] &&
    echo "fault $instance"
done

[ -r /run/keepalived-check ] && read -r checked < /run/keepalived-check &&
  echo "checked $(($(date +%s) - checked))"

#!/bin/sh
# Written by quorate. Succeeds if keepalived has the virtual IP or can take it. Started by metrics-collect.
# A keepalived that is stopped or hangs starts no health checks.
read -r checked < /run/keepalived-check && [ $(($(date +%s) - checked)) -le 15 ] || exit 1
# The state of an instance that was removed from the configuration stays FAULT. No state is left after keepalived has ended.
while read -r word instance _; do
  [ "$word" = vrrp_instance ] || continue
  read -r state < "/run/keepalived-state-$instance" && [ "$state" != FAULT ] || exit 1
done < /etc/keepalived/keepalived.conf 2> /dev/null

#!/bin/sh
# Removes keepalived's part of a cluster from this host. A part of guest/leave/remove-cluster.sh,
# whose functions it uses.
if is_ours /etc/keepalived/keepalived.conf; then
  end_services keepalived.service
  rm -f /etc/keepalived/keepalived.conf
fi

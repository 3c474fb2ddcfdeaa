#!/bin/sh
# Ends the part of this machine in the decision about the virtual IP. Runs over SSH.
#   verb       aside  stops Pacemaker. Corosync continues, so the others keep their quorum
#              end    also stops Corosync, and deletes its key, its configuration and the data of Pacemaker
#   keep       `yes`: the addresses stay on this machine, because another program holds them now
#   addresses  the virtual IPs
: "${verb:?}" "${keep?}" "${addresses?}"
set -eu
config=/etc/corosync/corosync.conf

has_address() {
  for address in $addresses; do [ -z "$(ip -o -4 address show to "$address")" ] || return 0; done
  return 1
}

systemctl disable --quiet pacemaker.service
if [ "$keep" = yes ] && has_address && systemctl is-active --quiet pacemaker.service; then
  # Pacemaker removes its addresses when it stops, and turn.sh does while the turn exists.
  systemctl kill --signal=STOP pacemaker.service
  rm -f /run/quorate-turn /run/quorate-turn-over
  systemctl kill --signal=KILL pacemaker.service
fi
systemctl stop pacemaker.service
[ "$verb" = end ] || exit 0

systemctl disable --now --quiet corosync.service
systemctl reset-failed corosync.service pacemaker.service 2>/dev/null || true
rm -f /etc/corosync/authkey /var/lib/pacemaker/cib/cib* /run/quorate-corosync-changed /run/quorate-turn /run/quorate-turn-over
# Last, because this file shows that something is left.
rm -f "/var/lib/quorate/written$config"
if [ -e $config.before-quorate ]; then mv -f $config.before-quorate $config; else rm -f $config; fi

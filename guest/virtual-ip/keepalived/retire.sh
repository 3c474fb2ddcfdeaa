#!/bin/sh
# Stops keepalived for good. Its configuration is no longer quorate's. Runs over SSH.
#   config  path of its configuration
#   keep    `yes`: its addresses stay on this machine, because another manager holds them now
: "${config:?}" "${keep?}"
set -eu

override=/run/systemd/system/keepalived.service.d/zz-quorate.conf
if [ "$keep" = yes ]; then
  # keepalived removes its addresses unless it is killed.
  mkdir -p "${override%/*}"
  printf '[Service]\nKillSignal=SIGKILL\nKillMode=control-group\nExecStopPost=\n' > $override
fi

systemctl disable --now --quiet keepalived.service
rm -f "/var/lib/quorate/written$config" /run/keepalived-state-*
if [ -e $override ]; then
  rm $override
  systemctl daemon-reload
  systemctl reset-failed keepalived.service 2>/dev/null || true
fi

#!/bin/sh
# Reboots a machine whose services were stopped. If systemd refuses, starts them again. Runs over
# SSH after guest/steps/stop-serving.sh.
#   refused   the exit status in that case
#   units     the services that move the virtual IP
: "${refused:?}" "${units?}"

systemctl reboot --no-block && exit 0
# The request can also fail because the shutdown has begun.
[ "$(systemctl is-system-running)" != stopping ] || exit 0
for unit in etcd.service kubelet.service $units; do
  if systemctl is-enabled --quiet "$unit" 2>/dev/null; then systemctl start --no-block "$unit"; fi
done

exit "$refused"

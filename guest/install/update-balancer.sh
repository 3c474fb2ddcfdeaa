#!/bin/sh
# Installs newer versions of the packages of this machine's load balancer, and starts its services
# with them. Runs as a separate systemd unit (guest/install/run-unit.sh). An interrupted run can be
# repeated. Requires the functions of guest/packages.
#   packages   names of those with a newer version. Empty = only an interrupted update is completed
#   services   services of the load balancer, as NAME:PROGRAM without `.service`
#   hand_over  units that stop first, so that another load balancer takes the virtual IP. Empty =
#              there is no other
: "${packages?}" "${services:?}" "${hand_over?}"
set -eu

is_outdated() {
  pid=$(systemctl show --property=MainPID --value "${1%:*}.service")
  # shellcheck disable=SC3013 # POSIX since 2024, and in the sh of Debian before
  [ "${pid:-0}" != 0 ] && ! [ "/proc/$pid/exe" -ef "${1#*:}" ]
}

packages_require_unlocked
# shellcheck disable=SC2086 # a list
packages_download $packages
if [ -n "$hand_over" ]; then
  # Start the units again even if the installation fails. The virtual IP only returns to a working
  # proxy.
  trap 'systemctl start $hand_over' EXIT
  # shellcheck disable=SC2086 # a list
  systemctl stop $hand_over
fi

# shellcheck disable=SC2086 # a list
packages_upgrade $packages

# Restart services that still run the old binary. Usually the packages have done so already.
for service in $services; do
  is_outdated "$service" || continue
  case ${service%:*} in
    haproxy) systemctl reload haproxy.service ;; \
      # checks the configuration and starts the new program
    nginx) nginx -t -q && systemctl restart nginx.service ;;
    *) systemctl restart "${service%:*}.service" ;;
  esac
done

for service in $services; do
  tries=0
  while is_outdated "$service"; do
    tries=$((tries + 1))
    [ $tries -le 50 ] || { echo "${service%:*} still runs the previous version"; exit 1; }
    sleep 0.2
  done
done

#!/bin/sh
# Installs newer versions of the Debian packages of this machine's load balancer, and starts its services with them. Runs as a unit of its own
# (guest/install/run-unit.sh). After an interruption, another run continues.
#   packages   names of those with a newer version. Empty = only an interrupted update is completed
#   services   services of the load balancer, as NAME:PROGRAM without `.service`
#   hand_over  units that stop first, so that another load balancer takes the virtual IP. Empty = there is no other
: "${packages?}" "${services:?}" "${hand_over?}"
set -eu
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1

# The configuration files belong to quorate, so new ones of a package are not used.
keep='-o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold'
apt() {
  # shellcheck disable=SC2086 # lists
  apt-get install -y -q --only-upgrade --no-remove --no-install-recommends -o DPkg::Lock::Timeout=120 $keep "$@" $packages
}
outdated() {
  pid=$(systemctl show --property=MainPID --value "${1%:*}.service")
  # shellcheck disable=SC3013 # POSIX since 2024, and in the sh of Debian before
  [ "${pid:-0}" != 0 ] && ! [ "/proc/$pid/exe" -ef "${1#*:}" ]
}

dpkg --force-confdef --force-confold --configure -a
apt --download-only
if [ -n "$hand_over" ]; then
  # Also if the installation fails: the address only returns to a proxy that works.
  trap 'systemctl start $hand_over' EXIT
  # shellcheck disable=SC2086 # a list
  systemctl stop $hand_over
fi
apt

# Usually the packages have done this already.
for service in $services; do
  outdated "$service" || continue
  case ${service%:*} in
    haproxy) systemctl reload haproxy.service ;; # checks the configuration and starts the new program
    nginx) nginx -t -q && systemctl restart nginx.service ;;
    *) systemctl restart "${service%:*}.service" ;;
  esac
done
for service in $services; do
  tries=0
  while outdated "$service"; do
    tries=$((tries + 1))
    [ $tries -le 50 ] || { echo "${service%:*} still runs the previous version"; exit 1; }
    sleep 0.2
  done
done

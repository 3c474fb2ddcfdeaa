#!/bin/sh
# Prints what an update of this machine's load balancer would change, one fact per line:
#   Inst NAME [VERSION] (NEW ...)  a package has a newer version
#   Conf NAME (VERSION ...)        a package is configured, also after an interrupted installation
#   Part NAME                      a package belongs to the load balancer, although it is not in
#                                  $packages
#   Restart NAME                   a service still runs the previous binary
#   Stale                          a package list could not be read, so newer versions may be
#                                  missing
# Runs over SSH. Requires the functions of guest/packages.
#   packages  names; those that are not installed are ignored
#   sources   source packages, whose installed parts count too
#   services  services of the load balancer, as NAME:PROGRAM without `.service`
#   refresh   `yes`: first reads the package lists of the repositories. This changes no package
#   unit      unit that installs packages. Waits until one of an interrupted command has ended
: "${packages:?}" "${sources?}" "${services:?}" "${refresh?}" "${unit:?}"
set -eu

while systemctl is-active --quiet "$unit"; do sleep 1; done

# An unreachable repository must not prevent an update from the others.
[ "$refresh" != yes ] || packages_refresh || echo Stale
for source in $sources; do
  for part in $(packages_of_source "$source"); do
    echo "Part $part"
    packages="$packages $part"
  done
done

# shellcheck disable=SC2086 # a list
packages_newer $packages
for service in $services; do
  pid=$(systemctl show --property=MainPID --value "${service%:*}.service")
  # shellcheck disable=SC3013 # POSIX since 2024, and in the sh of Debian before
  [ "${pid:-0}" = 0 ] || [ "/proc/$pid/exe" -ef "${service#*:}" ] || echo "Restart ${service%:*}"
done

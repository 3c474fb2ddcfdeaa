#!/bin/sh
# Prints what an update of this machine's load balancer would change, one fact per line:
#   Inst NAME [VERSION] (NEW ...)  a Debian package has a newer version
#   Conf NAME (VERSION ...)        a package is configured, also after an interrupted installation
#   Part NAME                      a package is a part of one of the sources
#   Restart NAME                   a service still runs the previous program
#   Stale                          a package list could not be read, so newer versions may be missing
# Runs over SSH.
#   packages  names; those that are not installed are ignored
#   sources   source packages, whose installed parts count too
#   services  services of the load balancer, as NAME:PROGRAM without `.service`
#   refresh   `yes`: first reads the package lists of the repositories. This changes no package
#   unit      unit that installs packages. Waits until one of an interrupted command has ended
: "${packages:?}" "${sources?}" "${services:?}" "${refresh?}" "${unit:?}"
set -eu
while systemctl is-active --quiet "$unit"; do sleep 1; done

# An unreachable repository must not prevent an update from the others.
if [ "$refresh" = yes ]; then
  timeout 120 apt-get update -qq -o APT::Update::Error-Mode=any < /dev/null > /dev/null 2>&1 || echo Stale
fi
for source in $sources; do
  # shellcheck disable=SC2016 # a format of dpkg
  for part in $(dpkg-query -W -f '${source:Package} ${Package}\n' | sed -n "s/^$source //p"); do
    echo "Part $part"
    packages="$packages $part"
  done
done
# shellcheck disable=SC2016,SC2086 # a format of dpkg, a list
installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' $packages 2> /dev/null | sed -En 's/^(installed|unpacked|half-|triggers-)\S* //p')
if [ -n "$installed" ]; then
  # shellcheck disable=SC2086 # a list
  changes=$(apt-get install --simulate -y --only-upgrade --no-remove --no-install-recommends $installed < /dev/null)
  echo "$changes" | sed -n '/^Inst /p; /^Conf /p'
fi
for service in $services; do
  pid=$(systemctl show --property=MainPID --value "${service%:*}.service")
  # shellcheck disable=SC3013 # POSIX since 2024, and in the sh of Debian before
  [ "${pid:-0}" = 0 ] || [ "/proc/$pid/exe" -ef "${service#*:}" ] || echo "Restart ${service%:*}"
done

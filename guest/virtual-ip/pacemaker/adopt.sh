#!/bin/sh
# Gives the turn to the balancer on which another program holds the virtual IP, before Pacemaker knows its resources. Otherwise Pacemaker
# would restart the address after the turn. Runs over SSH on each balancer.
#   agent  path of turn.sh
#   verb   start on the holder, stop on the others
: "${agent:?}" "${verb:?}"
cibadmin --query --no-children --xpath "//primitive[@provider='quorate']" >/dev/null 2>&1
status=$?
case $status in
  0) ;; # Pacemaker decides already.
  105) "$agent" "$verb" ;;
  *) echo "cibadmin has ended with status $status" >&2; exit 1 ;;
esac

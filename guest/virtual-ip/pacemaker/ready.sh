#!/bin/sh
# Written by quorate. Succeeds if Pacemaker has the virtual IP on this balancer or can start it here. Started by metrics-collect, with
#   MACHINE   name of this balancer
: "${MACHINE:?}"
exec 2> /dev/null
# The controller answers this.
[ "$(crm_node --quorum)" = 1 ] && status=$(crm_mon --output-as=xml --exclude=fencing) || exit 1
echo "$status" | grep -F "<node name=\"$MACHINE\" " | grep ' online="true"' | grep -Eqv ' (standby|maintenance|pending|unclean|shutdown)="true"' &&
  ! echo "$status" | grep -Eq "<ban .* resource=\"quorate.* node=\"$MACHINE\"|(maintenance-mode|stop-all-resources)=\"true\""

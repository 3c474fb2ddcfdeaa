#!/bin/sh
# Removes what keeps failed components from running. Starts nothing. Runs over SSH.
#   units   units that may be masked, or have reached systemd's limit of starts
#   useless units that run, but have to start again
#   frozen  IDs of processes that a signal has stopped
: "${units?}" "${useless?}" "${frozen?}"

for unit in $useless; do systemctl stop "$unit" || exit 1; done

for unit in $units; do
  case $(systemctl is-enabled "$unit" 2>/dev/null) in
    masked) systemctl unmask --quiet "$unit" || exit 1 ;;
    masked-runtime) systemctl unmask --quiet --runtime "$unit" || exit 1 ;;
  esac

  # The user may have corrected a drop-in.
  [ "$(systemctl show --value --property=NeedDaemonReload "$unit")" != yes ] ||
    systemctl daemon-reload || exit 1
  ! systemctl is-failed --quiet "$unit" || systemctl reset-failed "$unit" || exit 1
done

for pid in $frozen; do
  # shellcheck disable=SC2046 # a list
  kill -CONT "$pid" $(cat "/proc/$pid/task/$pid/children" 2>/dev/null)
done

exit 0

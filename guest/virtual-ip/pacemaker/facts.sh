#!/bin/sh
# Prints the state of Corosync and Pacemaker, as a part of observe/balancer-facts.sh. A daemon that is frozen accepts connections and never
# answers, so all are asked at once, each with a deadline. Every answer ends with `asked NAME STATUS`; 124 or 137 = no answer in time.
#   units    systemd services
#   seconds  the deadline
: "${units:?}" "${seconds:?}"
PATH=$PATH:/usr/sbin:/sbin
# systemctl prints the properties of a unit in any order, and an empty line between units.
# shellcheck disable=SC2086 # a list
{ systemctl show --property=Id,ActiveState,MainPID $units && echo; } | while IFS='=' read -r key value; do
  case $key in
    Id) unit=$value ;;
    ActiveState) state=$value ;;
    MainPID) pid=$value ;;
    '')
      read -r _ _ run _ < "/proc/$pid/stat" && case $run in [Tt]) state=frozen ;; esac
      echo "service $unit $state"
      ;;
  esac
done
# The kernel cuts the names to 15 characters.
cat /proc/[0-9]*/stat | sed -n 's/^[0-9]* (\(corosync\|pacemaker[a-z-]*\)) \(.\) .*/daemon \1 \2/p'

# ask NAME COMMAND...: one write for each line, so that lines of different answers do not mix.
ask() {
  name=$1
  shift
  answer=$(timeout -k 0.2 "$seconds" "$@" < /dev/null)
  status=$?
  printf '%s\n' "$answer" | grep -v '<operation_history' | cut -c1-2000 | sed -u "s/^ */$name /"
  echo "asked $name $status"
}
{
  ask quorum corosync-quorumtool -s &
  ask cmap corosync-cmapctl totem.crypto_ nodelist.node. &
  ask status crm_mon --output-as=xml --exclude=fencing &
  ask constraints cibadmin --query --scope constraints &
  # The controller answers this.
  ask controller crm_node --quorum &
  wait
} | cat

#!/bin/bash
# Written by quorate. Tells Pacemaker whether the proxy on this machine answers. The virtual IP stays only on a balancer where it does.
# Started by systemd (quorate-proxy-watch.service) with these arguments:
#   the attribute of this node, which becomes 1 or 0
#   milliseconds from one check to the next
#   failures in a row that set it to 0
#   successes in a row that set it to 1
#   the check, with its arguments
attribute=${1:?} period_ms=${2:?} fall=${3:?} rise=${4:?}
shift 4
verify_ms=10000

now() {
  read -r ms _ < /proc/uptime
  ms=$((10#${ms/./} * 10))
}

# Pacemaker forgets the attribute when this node leaves or restarts, sometimes only in the CIB. --refresh writes it there again.
recorded() { [ "$(timeout 2 crm_attribute --type status --name "$attribute" --query --quiet 2> /dev/null)" = "$answers" ]; }
tell() { timeout 2 attrd_updater --name "$attribute" "$@" 2> /dev/null; }

exec 4<> <(:) # Never readable: reading from it with a timeout waits without starting a program.
answers='' last='' streak=0 due=0
while :; do
  now
  next=$((ms + period_ms))
  if "$@"; then result=1 needed=$rise; else result=0 needed=$fall; fi
  [ "$result" = "$last" ] || last=$result streak=0
  if ((++streak >= needed)) && [ "$result" != "$answers" ]; then
    answers=$result due=0
    if ((answers)); then echo 'The proxy answers.'; else echo 'The proxy does not answer.'; fi
    tell --update "$answers"
  elif [ -n "$answers" ] && ((ms >= due)); then
    if recorded; then due=$((ms + verify_ms)); else tell --update "$answers" && tell --refresh; fi
  fi
  now
  ((ms >= next)) || read -r -t "$(((next - ms) / 1000)).$(((next - ms) % 1000 / 100))" -u 4
done

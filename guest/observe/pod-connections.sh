#!/bin/sh
# Runs pod-connections.pl in the network namespace of a test pod. Runs over SSH, and changes nothing.
#   pod: the pod's UID
#   targets: URLs, separated by spaces
#   seconds: the time limit for all of them
#   program: the text of pod-connections.pl
: "${pod:?}" "${targets:?}" "${seconds:?}" "${program:?}"

# The kubelet mounts files from the pod's directory, which is named after the UID.
for pid in $(pgrep -x agnhost); do
  if grep -qsF "/$pod/" "/proc/$pid/mountinfo"; then
    exec nsenter -t "$pid" -n -- perl -e "$program" "/proc/$pid/root/etc/resolv.conf" "$seconds" "$targets"
  fi
done

echo 'the test pod has no process on this machine' >&2
exit 1

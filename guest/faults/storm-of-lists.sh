#!/bin/sh
# Sends many lists at once to the API server of this machine, and to no other address. They read the
# cluster roles, which every cluster has, and whose size does not grow with its workload, so that
# the API server does not run out of memory.
#   unit                    name of the systemd unit that sends them
#   server                  URL of the API server
#   parallel                requests that are open at a time
#   most_requests           the storm ends after this many requests
#   most_seconds            or after this time, even if nothing reverts it
#   percent_of_computer     limit for the API server, if machines share their CPUs. 0 = none
. ./cgroups.sh
: "${unit:?}" "${server:?}" "${parallel:?}" "${most_requests:?}" "${most_seconds:?}" \
  "${percent_of_computer:?}"

credential() { sed -n "s/^ *client-$1-data: //p" /etc/kubernetes/admin.conf | base64 -d; }

inject() {
  [ ! -e answers ] || return 0
  (umask 077 && { credential certificate && credential key; } > client.pem) || return 1
  [ "$percent_of_computer" = 0 ] ||
    limit_processor kube-apiserver $((10 * percent_of_computer * $(nproc))) || return 1
  : > answers

  # YAML costs the server much and the client little.
  cat > requests <<END
url = "$server/apis/rbac.authorization.k8s.io/v1/clusterroles?timeout=30s&request=[1-$most_requests]"
header = "Accept: application/yaml"
noproxy = "*"
cacert = /etc/kubernetes/pki/ca.crt
cert = client.pem
output = /dev/null
write-out = "%{stderr}%{http_code}\\n"
END
  systemd-run --quiet --collect --unit="$unit" --working-directory="$PWD" \
    -p RuntimeMaxSec="$most_seconds" -p StandardError="append:$PWD/answers" \
    curl --disable --silent --no-progress-meter --parallel --parallel-max "$parallel" \
    --config requests
}

effect() {
  sleep 0.5
  systemctl is-active -q "$unit" || {
    echo "the requests have ended; the last status was $(tail -n 1 answers)"
    return 1
  }
  listed=$(grep -c '^200$' answers)
  echo "$listed lists were answered and $(grep -c '^429$' answers) turned away, $parallel are open"
  [ "$listed" -gt 0 ]
}

undo() {
  [ ! -e answers ] || systemctl stop "$unit" 2>/dev/null
  rm -f client.pem
  remove_limits
}

undone() {
  ! systemctl is-active -q "$unit" || { echo 'lists are still sent'; return 1; }
  remaining_limits=$(limits_are_gone) || { echo "$remaining_limits"; return 1; }
  echo 'no more lists are sent'
}

"$1"

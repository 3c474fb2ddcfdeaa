#!/bin/sh
# Waits until the API server of a control plane is ready. Exit 1 if it is not. Runs over SSH.
# Requires guest/faults/functions.sh and guest/steps/startup-timeout.sh before it.
#   ready    URL that responds when it is ready
: "${ready:?}"

is_server_ready() {
  # shellcheck disable=SC2002 # AppArmor's profile for curl denies the file, but not a pipe.
  cat /etc/kubernetes/pki/ca.crt | curl -sf --max-time 10 --cacert /dev/stdin "$ready" >/dev/null
}

begin_wait
until is_server_ready; do
  # shellcheck disable=SC2046 # a list
  is_patient 60 $(own_pids kube-apiserver) || exit 1
  sleep 0.5
done

#!/bin/sh
# Waits until the API server of a control plane is ready. Exit 1 if it is not. Runs over SSH.
# Requires guest/faults/functions.sh and guest/steps/startup-timeout.sh before it.
#   ready    URL that responds when it is ready
: "${ready:?}"

begin_wait
until curl -sf --max-time 10 --cacert /etc/kubernetes/pki/ca.crt "$ready" >/dev/null; do
  # shellcheck disable=SC2046 # a list
  is_patient 60 $(own_pids kube-apiserver) || exit 1
  sleep 0.5
done

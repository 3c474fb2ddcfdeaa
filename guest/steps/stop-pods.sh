#!/bin/sh
# Stops all pods of a node, then its containerd. Runs over SSH. Requires guest/faults/functions.sh
# before it.
#   patience  timeout in seconds for a process to stop
: "${patience:?}"

systemctl stop kubelet.service || exit 1
tasks() { ctr --namespace k8s.io tasks "$@" 2>/dev/null; }
# shellcheck disable=SC2317 # called by wait_for
none_runs() { ! tasks ls | grep -q RUNNING; }
# shellcheck disable=SC2317 # called by wait_for
no_api_server() { [ -z "$(own_pids kube-apiserver)" ]; }

# An API server needs its etcd member until it has completed its requests.
own_pids kube-apiserver | xargs -r kill
wait_for $((patience * 10)) no_api_server

for signal in SIGTERM SIGKILL; do
  for id in $(tasks ls -q); do tasks kill --signal $signal "$id"; done
  ! wait_for $((patience * 10)) none_runs || exec systemctl stop containerd.service
done

echo 'containers still run' >&2
exit 1

#!/bin/sh
# Written by quorate. When this node begins to shut down, deletes the pods that their controllers will replace anyway. The kubelet ends them
# gracefully, but leaves them in their Services until they have exited, so the last requests would fail. A deleted pod leaves them at once.
#
# Started by quorate-shutdown-watch.service, which sets
#   NODE  name of this node
: "${NODE:?}"
api() { kubectl --kubeconfig /etc/kubernetes/kubelet.conf --cache-dir "$RUNTIME_DIRECTORY" --request-timeout 5s "$@"; }

# Critical pods serve the others until these have ended, so they stay. CoreDNS has replicas on other nodes.
replaceable() {
  columns='A:.metadata.namespace,B:.metadata.name,C:.metadata.ownerReferences[0].kind,D:.spec.priority,E:.metadata.labels.k8s-app'
  api get pods --all-namespaces --field-selector "spec.nodeName=$NODE,status.phase=Running" --no-headers -o "custom-columns=$columns" |
    awk '$3 ~ /^(ReplicaSet|StatefulSet|ReplicationController)$/ && ($4 < 2000000000 || $5 == "kube-dns") { pods[$1] = pods[$1] " " $2 }
      END { for (namespace in pods) print namespace pods[namespace] }'
}

busctl monitor --json=short --match "type='signal',sender='org.freedesktop.login1',member='PrepareForShutdown'" | while read -r signal; do
  case $signal in *'"data":[true]'*) ;; *) continue ;; esac
  # Without this lock of logind, the kubelet leaves the pods as they are, and they start again after the reboot.
  grep -qsx WHO=kubelet /run/systemd/inhibit/*[0-9] || continue
  replaceable | while read -r namespace pods; do
    # shellcheck disable=SC2086 # a list
    api delete pods --namespace "$namespace" --wait=false $pods &
  done
done

#!/bin/sh
# Stores the configuration of kubeadm in the cluster. Runs over SSH on a control plane.
#   config    path of the configuration of kubeadm
: "${config:?}"
record() {
  file=$1
  shift
  kubeadm init phase "$@" --config "$file" --kubeconfig /etc/kubernetes/admin.conf 2>&1
}
# kubeadm creates the roles for joining only together with a token. By default, that would let a node join for a day.
brief=$(mktemp) || exit 1
trap 'rm -f "$brief"' EXIT
sed '/^kind: InitConfiguration$/a bootstrapTokens: [{ ttl: 1s }]' "$config" > "$brief" || exit 1

# The permissions of admin.conf were just declared. An API server may know them only a moment later.
n=0
until record "$config" upload-config all && record "$brief" bootstrap-token --skip-token-print; do
  n=$((n + 1))
  [ $n -lt 5 ] || exit 1
  sleep 1
done

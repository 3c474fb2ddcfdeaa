#!/bin/sh
# Stores the kubeadm configuration in the cluster. Runs over SSH on a control plane.
#   config    path of the kubeadm configuration
: "${config:?}"

run_phase() {
  file=$1
  shift
  kubeadm init phase "$@" --config "$file" --kubeconfig /etc/kubernetes/admin.conf 2>&1
}

# kubeadm creates the roles for joining only together with a token. By default, that would let a
# node join for a day.
short_ttl_config=$(mktemp) || exit 1
trap 'rm -f "$short_ttl_config"' EXIT
sed '/^kind: InitConfiguration$/a bootstrapTokens: [{ ttl: 1s }]' "$config" > "$short_ttl_config" ||
  exit 1

# The permissions of admin.conf were just declared. An API server may know them only a moment later.
tries=0
until run_phase "$config" upload-config all &&
  run_phase "$short_ttl_config" bootstrap-token --skip-token-print; do
  tries=$((tries + 1))
  [ $tries -lt 5 ] || exit 1
  sleep 1
done

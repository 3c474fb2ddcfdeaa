#!/bin/sh
# Written by quorate. Gives the service fast-failover a token of its ServiceAccount, so that it
# needs neither root nor the administrator's kubeconfig. Only that service can enter the directory.
#
# Started as root by quorate-fast-failover.service, with
#   SERVER              the URL of this machine's API server
#   ACCOUNT, NAMESPACE  the ServiceAccount
#   ADMIN_KUBECONFIG    a kubeconfig that may request the token
#   CA                  the certificate of the cluster's CA
: "${SERVER:?}" "${ACCOUNT:?}" "${NAMESPACE:?}" "${ADMIN_KUBECONFIG:?}" "${CA:?}"
set -eu
umask 022
cd "${RUNTIME_DIRECTORY:?}"

kubectl --kubeconfig "$ADMIN_KUBECONFIG" --server "$SERVER" --request-timeout 3s \
  create token "$ACCOUNT" --namespace "$NAMESPACE" --duration 24h > bearer-token
cat "$CA" > ca.crt

cat > kubeconfig << END
apiVersion: v1
kind: Config
clusters: [{ name: local, cluster: { server: '$SERVER', certificate-authority: ca.crt } }]
users: [{ name: service, user: { tokenFile: bearer-token } }]
contexts: [{ name: local, context: { cluster: local, user: service } }]
current-context: local
END

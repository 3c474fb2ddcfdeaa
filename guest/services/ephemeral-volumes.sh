#!/bin/sh
# Gives generic ephemeral volumes the reclaim policy Delete, so that they end with their pods
# although their class retains volumes. Runs as a sidecar of local-path-provisioner. A volume that
# it misses is retained.
#   $1  the name of the provisioner
#   $2  the name of the StorageClass
#   $3  the directory of the service account, if it is not the usual one
provisioner=${1:?} class=${2:?} account=${3:-/var/run/secrets/kubernetes.io/serviceaccount}

host=${KUBERNETES_SERVICE_HOST:?}
case $host in *:*) host="[$host]" ;; esac

# request PATH OPTION...: the kubelet renews the token, so each request reads it again.
request() {
  url=https://$host:${KUBERNETES_SERVICE_PORT:?}/api/v1/$1
  shift
  read -r token <"$account/token"
  printf 'Authorization: Bearer %s\n' "$token" |
    curl --silent --globoff --fail --noproxy '*' --cacert "$account/ca.crt" --header @- \
      --connect-timeout 5 --keepalive-time 2 "$@" "$url"
}

# mark UID OPTION...: the volume is found by the UID of its claim, because a claim may name the
# volume of somebody else. It is changed only once, so that a later choice of its owner stays.
mark() {
  volume=pvc-$1
  shift
  annotation=/metadata/annotations/quorate.dev~1ephemeral
  request "persistentvolumes/$volume?fieldManager=quorate-ephemeral-volumes" "$@" \
    --max-time 30 --output /dev/null --request PATCH \
    --header 'Content-Type: application/json-patch+json' --data '[
      {"op": "test", "path": "/spec/storageClassName", "value": "'"$class"'"},
      {"op": "test", "path": "'$annotation'", "value": null},
      {"op": "add", "path": "'$annotation'", "value": "true"},
      {"op": "replace", "path": "/spec/persistentVolumeReclaimPolicy", "value": "Delete"}
    ]' && echo "$volume is deleted with its pod"
}

# first NAME JSON: sets `value` to the first string with this name.
first() {
  value=${2#*\""$1"\":\"}
  value=${value%%\"*}
}

# handle EVENT: quotes in labels and annotations are escaped, and the name and the UID of the claim
# precede them. A StatefulSet can also make a pod the owner of a claim, but names it differently.
handle() {
  owner='"ownerReferences":[{"apiVersion":"v1","kind":"Pod",'
  case $1 in *"storage-provisioner\":\"$provisioner\""*"$owner"*) ;; *) return ;; esac

  first name "${1#*"$owner"}"
  pod=$value
  first name "$1"
  case $value in "$pod"-*) ;; *) return ;; esac

  first uid "$1"
  case $1 in
    *'"pv.kubernetes.io/bind-completed":'*) mark "$value" --retry 6 --retry-connrefused ;;
    # The provisioner may still be creating the volume.
    '{"type":"DELETED"'*) mark "$value" --retry 7 --retry-all-errors & ;;
  esac
}

# Each watch begins with all existing claims.
watch_claims() {
  request 'persistentvolumeclaims?watch&timeoutSeconds=1800' --show-error --no-buffer --max-time 1830 \
    --header 'Accept: application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1' |
    while read -r event; do handle "$event"; done
}

# The first process of a container ignores signals without a handler.
trap 'exit 0' TERM
while :; do
  watch_claims &
  wait $!
  sleep 2 || exit
done

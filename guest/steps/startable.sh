#!/bin/sh
# Prints `boot TEXT` for each missing key, and `serves` if an API server runs. Runs over SSH and
# changes nothing. Requires guest/faults/functions.sh.
#   keys  paths of certificates and keys, separated by spaces
: "${keys?}"

for file in $keys; do [ -s "$file" ] || echo "boot $file is missing or empty"; done
[ -z "$(own_pids kube-apiserver)" ] || echo serves

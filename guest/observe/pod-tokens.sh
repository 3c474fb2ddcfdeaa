#!/bin/sh
# Prints which key signed the service account tokens of the pods on this node, a line for each:
# `UID HEADER`. The header of a token is not secret. Runs over SSH.
for file in /var/lib/kubelet/pods/*/volumes/kubernetes.io~projected/*/*; do
  [ -f "$file" ] || continue
  header=$(head -c 1000 "$file" | head -n 1 | cut -d. -f1 | tr -cd 'A-Za-z0-9_-')
  case $header in eyJ*) ;; *) continue ;; esac
  pod=${file#/var/lib/kubelet/pods/}
  echo "${pod%%/*} $header"
done

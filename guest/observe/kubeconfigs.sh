#!/bin/sh
# Prints "PATH URL" for each server in the kubeconfigs of this machine's users, and in those of
# /etc/kubernetes. Runs over SSH.
for file in /etc/kubernetes/*.conf /root/.kube/config /home/*/.kube/config; do
  [ ! -f "$file" ] ||
    sed -n 's/^.*server"*: *"*\(https:[^" ,]*\).*/\1/p' "$file" | while read -r url; do
    echo "$file $url"
  done
done

#!/bin/sh
# Prints `manifest BASE64 PATH` for each file that the kubelet reads as a static pod: all whose name
# does not begin with a dot. Runs over SSH and changes nothing.

for file in /etc/kubernetes/manifests/*; do
  [ ! -f "$file" ] || printf 'manifest %s %s\n' "$(head -c 100000 "$file" | base64 -w0)" "$file"
done

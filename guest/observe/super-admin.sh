#!/bin/sh
# Prints the manifests of static pods that use kubeadm's super-admin.conf. Runs over SSH and changes
# nothing.
grep -ls '^[^#]*/etc/kubernetes/super-admin.conf' /etc/kubernetes/manifests/* || true

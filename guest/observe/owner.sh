#!/bin/sh
# Prints the cluster that owns this machine, or nothing:
#   authority DIGEST   SHA-256 of the cluster's CA certificate, the first one in its file
#   name NAME          absent if quorate did not create the cluster
#   applied JSON       the last change, on machines that store it
#   intended JSON      the last change that was begun
#   node NAME          the name under which its kubelet registers
#   kubelet STATE      the state of that unit
if [ -e /etc/quorate/cluster ]; then
  cat /etc/quorate/cluster
elif [ -e /etc/kubernetes/pki/ca.crt ]; then
  echo "authority $(sed '/-END CERTIFICATE-/q' /etc/kubernetes/pki/ca.crt | sha256sum | cut -c1-64)"
fi

for record in applied intended; do
  [ ! -e /etc/quorate/$record.json ] || printf '%s %s\n' $record "$(cat /etc/quorate/$record.json)"
done

flags=/var/lib/kubelet/kubeadm-flags.env
if [ -e $flags ]; then
  sed -n 's/.*--hostname-override=\([^ "]*\).*/node \1/p' $flags
  echo "kubelet $(systemctl is-active kubelet.service)"
fi

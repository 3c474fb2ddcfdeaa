#!/bin/sh
# Prints all certificates that components on this machine use, each as `file PATH` followed by the
# PEM text. Never prints keys.

# in_use PATH: whether it is one of kubeadm's or quorate's, or a static pod or a service names it.
# Others may be old copies.
in_use() {
  case ${1#/etc/kubernetes/} in
    admin.conf | kubelet.conf | controller-manager.conf | scheduler.conf) ;;
    pki/ca.crt | pki/signing-ca.crt | pki/front-proxy-ca.crt | pki/front-proxy-client.crt) ;;
    pki/apiserver.crt | pki/apiserver-kubelet-client.crt | pki/apiserver-etcd-client.crt) ;;
    pki/controller-manager/server.crt | pki/scheduler/server.crt) ;;
    pki/etcd/ca.crt | pki/etcd/server.crt | pki/etcd/peer.crt | pki/etcd/healthcheck-client.crt) ;;
    /*) ;;
    *) grep -qsF "$1" /etc/kubernetes/manifests/* /etc/etcd/* /etc/systemd/system/*.service ;;
  esac
}

# Kubespray makes pki a link.
find /etc/kubernetes/pki/ /etc/haproxy/ca.crt /var/lib/kubelet/pki/kubelet.crt \
  /var/lib/kubelet/pki/kubelet-client-current.pem -name '*.crt' \
  -o -name '*-current.pem' 2>/dev/null |
  while read -r file; do
    in_use "$file" || continue
    echo "file $file"
    sed -n '/-BEGIN CERTIFICATE-/,/-END CERTIFICATE-/p' "$file"
  done
for file in /etc/kubernetes/*.conf; do
  if [ ! -e "$file" ] || ! in_use "$file"; then continue; fi
  echo "file $file"
  sed -n 's/^ *client-certificate-data: //p' "$file" | base64 -d
  echo
done

#!/bin/sh
# Assembles the images of a network plugin from its programs and Debian's packages.
#   $1   an empty folder. It receives the OCI archives
#   $2   cilium or flannel
#   $3   the folder root/ of compile.sh
set -eu
. "$(dirname "$0")/../image-functions.sh"
cd "$1"
programs=$3

# Adds iptables to the image $1, with the back end nftables as on the machines.
add_iptables() {
  libraries=$(cd debian && echo usr/lib/*-linux-gnu)
  # shellcheck disable=SC2046 # a list
  copy "$1" /usr/sbin/xtables-nft-multi /etc/protocols $(cd debian && printf '/%s\n' "$libraries"/xtables/*)
  for name in iptables ip6tables; do
    for end in '' -save -restore; do ln -s xtables-nft-multi "$1/usr/sbin/$name$end"; done
  done
}

flannel() {
  unpack iptables,netbase
  begin flannel flannel
  add_iptables flannel
  cp -R "$programs/." flannel
  finish flannel

  # In place of flannel's CNI plugin, which has no Go module. Like that one, it configures bridge and host-local from subnet.env.
  begin flannel-cni-plugin flannel
  cat >flannel-cni-plugin/flannel <<'PLUGIN'
#!/bin/sh
[ "$CNI_COMMAND" != VERSION ] || exec /opt/cni/bin/bridge
[ -e /run/flannel/subnet.env ] || [ "$CNI_COMMAND" != DEL ] || exit 0
. /run/flannel/subnet.env
exec /opt/cni/bin/bridge <<CONFIG
{"cniVersion": "1.0.0", "name": "cbr0", "type": "bridge", "hairpinMode": true, "isDefaultGateway": true, "mtu": $FLANNEL_MTU,
 "ipam": {"type": "host-local", "subnet": "${FLANNEL_SUBNET%.*}.0/${FLANNEL_SUBNET#*/}", "routes": [{"dst": "$FLANNEL_NETWORK"}]}}
CONFIG
PLUGIN
  chmod +x flannel-cni-plugin/flannel
  finish flannel-cni-plugin
}

cilium() {
  unpack iptables,netbase,ipset,iproute2,clang-19,util-linux,mount
  begin cilium cilium
  add_iptables cilium
  rm cilium/bin/ip cilium/bin/mount
  copy cilium /bin/bash /bin/ip /bin/mount /usr/sbin/ipset /usr/bin/nsenter /usr/lib/llvm-19/bin/clang
  ln -s /usr/lib/llvm-19/bin/clang cilium/usr/bin
  ln -s /bin/env cilium/usr/bin
  cp -R "$programs/." cilium
  ln -s /run cilium/var/run

  mkdir -p operator-generic/usr/bin
  mv cilium/usr/bin/cilium-operator-generic operator-generic/usr/bin
  finish operator-generic
  finish cilium
}

"$2"
rm -rf debian

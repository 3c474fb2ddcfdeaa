#!/bin/sh
# Compiles a network plugin from its Go module, and copies its chart. Cilium takes about 20 minutes of one processor.
#   $1   cilium or flannel
#   $2   its version
#   $3   an empty folder. It receives chart/, and root/ with the files at their paths in upstream's images
set -eu
name=$1 version=$2 out=$3
export CGO_ENABLED=0 GOFLAGS='-mod=mod -trimpath'

# The module is copied, because its `replace` lines count only where it is the main module.
enter() {
  cd "$out"
  cp -R "$(go mod download -json "$1@v$version" | sed -n 's/.*"Dir": "\(.*\)",/\1/p')" module
  chmod -R u+w module
  cd module
}

# build PACKAGE PATH [FLAGS...]
build() {
  package=$1 path=$2
  shift 2
  go build -ldflags "-s -w $stamp" "$@" -o "$out/root$path" "./$package"
}

flannel() {
  enter github.com/flannel-io/flannel
  # One of these backends needs cgo, and the other the SDK of a cloud.
  sed -i '\#backend/tencentvpc"#d; \#backend/udp"#d' main.go
  stamp="-X github.com/flannel-io/flannel/pkg/version.Version=v$version"
  build . /opt/bin/flanneld
  build cmd/install_conf /opt/bin/install-conf
  cp -R chart/kube-flannel "$out/chart"
}

cilium() {
  enter github.com/cilium/cilium
  stamp="-X 'github.com/cilium/cilium/pkg/version.ciliumVersion=$version 00000000 2026-01-01T00:00:00+00:00'"
  build daemon /usr/bin/cilium-agent
  build operator /usr/bin/cilium-operator-generic -tags ipam_provider_operator
  build cilium-dbg /usr/bin/cilium-dbg
  build cilium-health/responder /usr/bin/cilium-health-responder
  build tools/mount /usr/bin/cilium-mount
  build tools/sysctlfix /usr/bin/cilium-sysctlfix
  build plugins/cilium-cni /opt/cni/bin/cilium-cni
  install -m 755 images/cilium/init-container.sh plugins/cilium-cni/install-plugin.sh plugins/cilium-cni/cni-uninstall.sh "$out/root"
  mkdir -p "$out/root/var/lib/cilium"
  rm -r bpf/tests bpf/complexity-tests
  cp -R bpf "$out/root/var/lib/cilium"
  cp -R install/kubernetes/cilium "$out/chart"
}

"$name"
rm -r "$out/module"

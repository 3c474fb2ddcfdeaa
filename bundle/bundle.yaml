# Everything that quorate installs on a machine, with pinned versions. There are two sources for the same programs: Go modules, whose
# digests are in the go.sum of the listed folder, and official releases, whose digests are published with them.
# src/config/versions.ts contains the values that depend on the version of Kubernetes. For example, {version} is 1.36.8 and {minor} is 36;
# {module}, {released} and {agnhost} are its fields. src/config/component-versions.ts has the versions and modules of containerd, runc, etcd and CoreDNS.

# Programs built from Go modules. `tool` is the import path, in a module of bundle/MODULE/go.mod. `as` is the name of the program, `output`
# the name of the file that Go writes if it differs. `of` is the module that determines the version of a main package in this repository.
# `only` = built only for clusters that use it. Such a part replaces a common one with the same programs.
modules:
- name: kubernetes
  module: {module}
  # As in the official releases. Without the tracing of gRPC, the linker finds more unused code, and the servers are a third smaller.
  tags: [grpcnotrace]
  # The commit is not recorded in a module, so it stays empty. The date is that of the version.
  ldflags:
  - -X k8s.io/component-base/version.gitVersion=v{version}
  - -X k8s.io/component-base/version.gitMajor=1
  - -X k8s.io/component-base/version.gitMinor={minor}
  - -X k8s.io/component-base/version.gitCommit=
  - -X k8s.io/component-base/version.gitTreeState=archive
  - -X k8s.io/component-base/version.buildDate={released}
  - -X k8s.io/client-go/pkg/version.gitVersion=v{version}
  - -X k8s.io/client-go/pkg/version.gitMajor=1
  - -X k8s.io/client-go/pkg/version.gitMinor={minor}
  - -X k8s.io/client-go/pkg/version.gitCommit=
  - -X k8s.io/client-go/pkg/version.gitTreeState=archive
  - -X k8s.io/client-go/pkg/version.buildDate={released}
  programs:
  - { tool: k8s.io/kubernetes/cmd/kube-apiserver, as: kube-apiserver, version: {version} }
  - { tool: k8s.io/kubernetes/cmd/kube-controller-manager, as: kube-controller-manager, version: {version} }
  - { tool: k8s.io/kubernetes/cmd/kube-scheduler, as: kube-scheduler, version: {version} }
  - { tool: k8s.io/kubernetes/cmd/kube-proxy, as: kube-proxy, version: {version} }
  - { tool: k8s.io/kubernetes/cmd/kubelet, as: kubelet, version: {version} }
  - { tool: k8s.io/kubernetes/cmd/kubeadm, as: kubeadm, version: {version} }
  - { tool: k8s.io/kubernetes/cmd/kubectl, as: kubectl, version: {version} }
  - { tool: k8s.io/kubernetes/test/images/agnhost, as: agnhost, version: {agnhost} }
- name: containerd
  module: {containerdModule}
  tags: [no_btrfs, no_zfs, no_devmapper, no_aufs, netgo, osusergo]
  ldflags: ["-X github.com/containerd/containerd/v2/version.Version={containerd}"]
  programs:
  - { tool: github.com/containerd/containerd/v2/cmd/containerd, as: containerd, version: {containerd} }
  - { tool: github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2, as: containerd-shim-runc-v2, version: {containerd} }
  - { tool: github.com/containerd/containerd/v2/cmd/ctr, as: ctr, version: {containerd} }
# Written in C, because of its first steps inside a container and because of libseccomp. Static, so that it runs on every distribution.
- name: runc
  module: {runcModule}
  cgo: true
  tags: [seccomp, netgo, osusergo]
  ldflags: [-linkmode external, -extldflags -static]
  programs:
  - { tool: github.com/opencontainers/runc, as: runc, version: {runc} }
- name: cni
  module: cni
  ldflags: [-X github.com/containernetworking/plugins/pkg/utils/buildversion.BuildVersion=v1.9.1]
  programs:
  # For other network plugins that use it, and for pods that an earlier version of quorate started.
  - { tool: github.com/containernetworking/plugins/plugins/main/bridge, as: bridge, version: 1.9.1 }
  - { tool: github.com/containernetworking/plugins/plugins/main/ptp, as: ptp, version: 1.9.1 }
  - { tool: github.com/containernetworking/plugins/plugins/main/loopback, as: loopback, version: 1.9.1 }
  - { tool: github.com/containernetworking/plugins/plugins/ipam/host-local, as: host-local, version: 1.9.1 }
  - { tool: github.com/containernetworking/plugins/plugins/meta/portmap, as: portmap, version: 1.9.1 }
- name: etcd
  module: {etcd36Module}
  programs:
  - { tool: go.etcd.io/etcd/server/v3, as: etcd, output: server, version: {etcd36} }
  - { tool: go.etcd.io/etcd/etcdctl/v3, as: etcdctl, version: {etcd36} }
  - { tool: go.etcd.io/etcd/etcdutl/v3, as: etcdutl, version: {etcd36} }
- name: coredns
  module: {corednsModule}
  programs:
  - { tool: quorate.dev/bundle/coredns, as: coredns, version: {coredns}, of: github.com/coredns/coredns }
- name: metallb
  module: metallb
  only: metallb
  programs:
  - { tool: go.universe.tf/metallb/controller, as: metallb-controller, output: controller, version: 0.15.2 }
  - { tool: go.universe.tf/metallb/speaker, as: metallb-speaker, output: speaker, version: 0.15.2 }
- name: etcd-3.5
  module: {etcd35Module}
  only: etcd-3.5
  programs:
  - { tool: go.etcd.io/etcd/server/v3, as: etcd, output: server, version: {etcd35} }
  - { tool: go.etcd.io/etcd/etcdctl/v3, as: etcdctl, version: {etcd35} }
  - { tool: go.etcd.io/etcd/etcdutl/v3, as: etcdutl, version: {etcd35} }
- name: etcd-3.7
  module: {etcd37Module}
  only: etcd-3.7
  programs:
  - { tool: go.etcd.io/etcd/server/v3, as: etcd, output: server, version: {etcd37} }
  - { tool: go.etcd.io/etcd/etcdctl/v3, as: etcdctl, version: {etcd37} }
  - { tool: go.etcd.io/etcd/etcdutl/v3, as: etcdutl, version: {etcd37} }
- name: metrics-server
  module: metrics-server
  only: metrics-server
  ldflags: [-X k8s.io/client-go/pkg/version.gitVersion=v0.8.1]
  programs:
  - { tool: sigs.k8s.io/metrics-server/cmd/metrics-server, as: metrics-server, version: 0.8.1 }
- name: local-path
  module: local-path
  only: local-path
  ldflags: [-X main.VERSION=v0.0.37]
  programs:
  - { tool: github.com/rancher/local-path-provisioner, as: local-path-provisioner, version: 0.0.37 }
- name: network-policies
  module: network-policies
  only: network-policies
  programs:
  - { tool: sigs.k8s.io/kube-network-policies/cmd, as: kube-network-policies, output: cmd, version: 0.8.0 }

# The same programs from the releases of their projects. {arch} is amd64 or arm64. bundle/releases.sum contains the digests of files and images.
# A file without one is compared with the checksum that its project publishes, in `checksums`. The cluster then records that checksum.
# `unpack` is the path of a program in an archive or in the layers of an image, with its name as {program}. QUORATE_RELEASES_URL=http://mirror/path
# replaces https://, for example: http://mirror/path/dl.k8s.io/v1.36.8/...
# The images of the programs in `baseOf` are built on the layers of this release, if these have all files of their `debian`. `base` is the path
# of those layers in an archive.
releases:
- name: kubernetes
  url: https://dl.k8s.io/v{version}/kubernetes-server-linux-{arch}.tar.gz
  checksums: https://dl.k8s.io/v{version}/kubernetes-server-linux-{arch}.tar.gz.sha512
  unpack: kubernetes/server/bin/{program}
  base: kubernetes/server/bin/kube-proxy.tar
  baseOf: [kube-proxy, kube-network-policies]
  programs: [kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy, kubelet, kubeadm, kubectl]
- name: agnhost
  image: registry.k8s.io/e2e-test-images/agnhost:{agnhost}
  unpack: agnhost
  baseOf: [local-path-provisioner]
  programs: [agnhost]
- name: pause
  image: registry.k8s.io/pause:3.10.2
  unpack: pause
  programs: [pause]
- name: containerd
  url: https://github.com/containerd/containerd/releases/download/v{containerd}/containerd-static-{containerd}-linux-{arch}.tar.gz
  checksums: https://github.com/containerd/containerd/releases/download/v{containerd}/containerd-static-{containerd}-linux-{arch}.tar.gz.sha256sum
  unpack: bin/{program}
  programs: [containerd, containerd-shim-runc-v2, ctr]
- name: runc
  url: https://github.com/opencontainers/runc/releases/download/v{runc}/runc.{arch}
  checksums: https://github.com/opencontainers/runc/releases/download/v{runc}/runc.sha256sum
  programs: [runc]
- name: cni
  url: https://github.com/containernetworking/plugins/releases/download/v1.9.1/cni-plugins-linux-{arch}-v1.9.1.tgz
  unpack: "{program}"
  programs: [bridge, ptp, loopback, host-local, portmap]
- name: etcd
  url: https://github.com/etcd-io/etcd/releases/download/v{etcd36}/etcd-v{etcd36}-linux-{arch}.tar.gz
  checksums: https://github.com/etcd-io/etcd/releases/download/v{etcd36}/SHA256SUMS
  unpack: etcd-v{etcd36}-linux-{arch}/{program}
  programs: [etcd, etcdctl, etcdutl]
- name: etcd-3.5
  only: etcd-3.5
  url: https://github.com/etcd-io/etcd/releases/download/v{etcd35}/etcd-v{etcd35}-linux-{arch}.tar.gz
  checksums: https://github.com/etcd-io/etcd/releases/download/v{etcd35}/SHA256SUMS
  unpack: etcd-v{etcd35}-linux-{arch}/{program}
  programs: [etcd, etcdctl, etcdutl]
- name: etcd-3.7
  only: etcd-3.7
  url: https://github.com/etcd-io/etcd/releases/download/v{etcd37}/etcd-v{etcd37}-linux-{arch}.tar.gz
  checksums: https://github.com/etcd-io/etcd/releases/download/v{etcd37}/SHA256SUMS
  unpack: etcd-v{etcd37}-linux-{arch}/{program}
  programs: [etcd, etcdctl, etcdutl]
- name: coredns
  url: https://github.com/coredns/coredns/releases/download/v{coredns}/coredns_{coredns}_linux_{arch}.tgz
  checksums: https://github.com/coredns/coredns/releases/download/v{coredns}/coredns_{coredns}_linux_{arch}.tgz.sha256
  unpack: "{program}"
  programs: [coredns]
- name: metallb-controller
  only: metallb
  image: quay.io/metallb/controller:v0.15.2
  unpack: controller
  programs: [metallb-controller]
- name: metallb-speaker
  only: metallb
  image: quay.io/metallb/speaker:v0.15.2
  unpack: speaker
  programs: [metallb-speaker]
- name: metrics-server
  only: metrics-server
  image: registry.k8s.io/metrics-server/metrics-server:v0.8.1
  unpack: metrics-server
  programs: [metrics-server]
- name: local-path
  only: local-path
  image: registry-1.docker.io/rancher/local-path-provisioner:v0.0.37
  unpack: usr/bin/local-path-provisioner
  programs: [local-path-provisioner]
- name: network-policies
  only: network-policies
  image: registry.k8s.io/networking/kube-network-policies:v0.8.0
  unpack: bin/netpol
  programs: [kube-network-policies]

# Paths of the programs on a machine, in the layer over the root file system.
install:
  /usr/local/bin: [containerd, containerd-shim-runc-v2, ctr, runc, etcd, etcdctl, etcdutl, kubelet, kubeadm, kubectl]
  /opt/cni/bin: [bridge, ptp, loopback, host-local, portmap]

# Container images. A tag is that of the official image with the same version of the program, and kubeadm is configured with it.
images:
- { reference: "registry.k8s.io/kube-apiserver:v{version}", program: kube-apiserver, path: /usr/local/bin/kube-apiserver }
- { reference: "registry.k8s.io/kube-controller-manager:v{version}", program: kube-controller-manager, path: /usr/local/bin/kube-controller-manager }
- { reference: "registry.k8s.io/kube-scheduler:v{version}", program: kube-scheduler, path: /usr/local/bin/kube-scheduler }
# nft prints protocols by name only if /etc/protocols exists. With numbers, a restarted kube-proxy does not recognise its own rules and deletes them.
- { reference: "registry.k8s.io/kube-proxy:v{version}", program: kube-proxy, path: /usr/local/bin/kube-proxy, debian: [/usr/sbin/nft, /usr/sbin/conntrack, /etc/protocols, /etc/services] }
# For the modes iptables and ipvs. The official image has these programs anyway.
- { reference: "registry.k8s.io/kube-proxy:v{version}", program: kube-proxy, path: /usr/local/bin/kube-proxy, debian: [/usr/sbin/nft, /usr/sbin/conntrack, /usr/sbin/ipset, /etc/protocols, /etc/services], iptables: true, packages: [nftables, conntrack, ipset, iptables, netbase], only: iptables }
- { reference: "registry.k8s.io/etcd:{etcd36}-0", program: etcd, path: /usr/local/bin/etcd, also: [etcdctl, etcdutl] }
- { reference: "registry.k8s.io/etcd:{etcd35}-0", program: etcd, path: /usr/local/bin/etcd, also: [etcdctl, etcdutl], only: etcd-3.5 }
- { reference: "registry.k8s.io/etcd:{etcd37}-0", program: etcd, path: /usr/local/bin/etcd, also: [etcdctl, etcdutl], only: etcd-3.7 }
- { reference: "registry.k8s.io/coredns/coredns:v{coredns}", program: coredns, path: /coredns, entrypoint: [/coredns] }
# If the programs are compiled, this one is in src/bundle/pause.ts. With the official name, containerd can pull a replacement if the image is deleted.
- { reference: "registry.k8s.io/pause:3.10.2", program: pause, path: /pause, entrypoint: [/pause], user: "65535:65535" }
- { reference: "registry.k8s.io/e2e-test-images/agnhost:{agnhost}", program: agnhost, path: /agnhost, entrypoint: [/agnhost] }
- { reference: "quay.io/metallb/controller:v0.15.2", program: metallb-controller, path: /controller, entrypoint: [/controller], only: metallb }
- { reference: "quay.io/metallb/speaker:v0.15.2", program: metallb-speaker, path: /speaker, entrypoint: [/speaker], only: metallb }
- { reference: "registry.k8s.io/metrics-server/metrics-server:v0.8.1", program: metrics-server, path: /metrics-server, entrypoint: [/metrics-server], only: metrics-server }
# Its helper pods and its sidecar use the same image, and run shell scripts.
- { reference: "docker.io/rancher/local-path-provisioner:v0.0.37", program: local-path-provisioner, path: /usr/bin/local-path-provisioner, debian: [/bin/sh, /bin/mkdir, /bin/rm, /bin/sleep, /usr/bin/curl], packages: [dash, coreutils, curl], only: local-path }
# Its probes run nft in a shell.
- { reference: "registry.k8s.io/networking/kube-network-policies:v0.8.0", program: kube-network-policies, path: /bin/netpol, debian: [/bin/sh, /usr/sbin/nft], packages: [dash, nftables], only: network-policies }

# The root file system of lab machines.
debian:
  suite: bookworm
  packages:
  - systemd
  - systemd-sysv
  - dbus
  - openssh-server
  - iproute2
  - nftables
  - iptables
  - conntrack
  - haproxy
  - keepalived
  - nginx-light
  - libnginx-mod-stream
  - socat
  - curl
  - procps
  - kmod
  - ethtool
  - iputils-ping
  - iputils-arping
  - ca-certificates
  - e2fsprogs
  - age
  # Debian starts these at boot. quorate starts them when their configuration exists.
  disable: [haproxy.service, keepalived.service, nginx.service, nftables.service]
  # Not needed by a machine without screen, disk controller and updates.
  mask:
  - apt-daily.timer
  - apt-daily-upgrade.timer
  - dpkg-db-backup.timer
  - e2scrub_all.timer
  - e2scrub_reap.service
  - fstrim.timer
  - getty.target
  - console-getty.service
  - systemd-logind.service
  - systemd-networkd.service
  - systemd-udevd.service
  - systemd-udevd-control.socket
  - systemd-udevd-kernel.socket
  - systemd-udev-trigger.service
  - systemd-pstore.service
  - systemd-update-utmp.service
  - systemd-update-utmp-runlevel.service
  - systemd-user-sessions.service
  - systemd-tmpfiles-clean.timer
  - dev-hugepages.mount
  - dev-mqueue.mount
  - systemd-hwdb-update.service
  - ldconfig.service
  - systemd-journal-flush.service
  - systemd-journal-catalog-update.service
  - systemd-update-done.service

# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# Pods and Services with IPv4 and IPv6, and a virtual IP in each family.
#
#   quorate up examples/dual-stack.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: dual-stack
spec:
  endpoint:
    address: 10.99.0.10
    ipv6Address: fd00:10:99::10
  network:
    ipv6:
      podSubnet: fd00:10:244::/48
      serviceSubnet: fd00:10:96::/112
  machines:
    - { name: m-1, address: 10.99.0.21, ipv6Address: "fd00:10:99::21", zone: a, roles: [control-plane, etcd, balancer, worker] }
    - { name: m-2, address: 10.99.0.22, ipv6Address: "fd00:10:99::22", zone: b, roles: [control-plane, etcd, balancer, worker] }
    - { name: m-3, address: 10.99.0.23, ipv6Address: "fd00:10:99::23", zone: c, roles: [control-plane, etcd, balancer, worker] }

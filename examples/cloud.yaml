# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# Three servers in the private network of a cloud, behind its load balancer. See docs/how-to/install-in-a-cloud.md.
#
#   quorate preflight examples/cloud.yaml
#   quorate apply examples/cloud.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: cloud
spec:
  # The private address of the load balancer, which forwards TCP port 6443 to the control planes.
  endpoint:
    address: 10.99.0.5
  balancer: external
  timing: standard
  network:
    # The network delivers only packets between the addresses of the servers.
    encapsulation: vxlan
    # The MTU of the private interface.
    mtu: 1450
  ssh:
    user: root
  machines:
    - { name: m-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd, worker] }
    - { name: m-2, address: 10.99.0.22, zone: b, roles: [control-plane, etcd, worker] }
    - { name: m-3, address: 10.99.0.23, zone: c, roles: [control-plane, etcd, worker] }

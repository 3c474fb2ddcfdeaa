# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# Corosync and Pacemaker instead of keepalived. A majority of the balancers decides which one has the virtual IP, so a split network does
# not give it to two machines. It needs three balancers, and the address moves more slowly. See docs/how-to/use-pacemaker.md.
#
#   quorate up examples/pacemaker.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: pacemaker
spec:
  endpoint:
    address: 10.99.0.10
  balancer: haproxy-pacemaker
  # One balancer in each of three zones, so that a majority is left if a zone fails.
  machines:
    - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd, balancer, worker] }
    - { name: cp-2, address: 10.99.0.22, zone: b, roles: [control-plane, etcd, balancer, worker] }
    - { name: cp-3, address: 10.99.0.23, zone: c, roles: [control-plane, etcd, balancer, worker] }

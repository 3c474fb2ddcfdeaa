# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# The default cluster of `quorate up`. Three control planes with etcd (stacked), two balancers with a virtual IP, two workers, in three
# zones. It survives the loss of any machine and of any zone.
#
#   quorate up examples/stacked.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: stacked
spec:
  kubernetesVersion: v1.37.4
  # The virtual IP: an unused address in the machines' subnet. keepalived assigns it to one of the balancers, and moves it if that one
  # fails.
  endpoint:
    address: 10.99.0.10
    port: 6443
  balancer: haproxy-keepalived
  # Profile for all timeouts, from VRRP and etcd to the eviction of pods. Use fast for machines in one room.
  timing: fast
  # Takes the pods of a lost node out of their Services within seconds.
  fastFailover: true
  machines:
    # Two balancers are enough, in different zones.
    - { name: lb-1, address: 10.99.0.11, zone: a, roles: [balancer] }
    - { name: lb-2, address: 10.99.0.12, zone: b, roles: [balancer] }
    # Three etcd members tolerate one failure. Four would not tolerate more.
    - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd] }
    - { name: cp-2, address: 10.99.0.22, zone: b, roles: [control-plane, etcd] }
    - { name: cp-3, address: 10.99.0.23, zone: c, roles: [control-plane, etcd] }
    - { name: w-1, address: 10.99.0.31, zone: a, roles: [worker] }
    - { name: w-2, address: 10.99.0.32, zone: b, roles: [worker] }

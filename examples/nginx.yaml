# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# nginx instead of haproxy in front of the API servers. Open-source nginx has no health checks, so a service of quorate checks /readyz
# for it. Unlike haproxy, it rejects connections for a moment when it restarts.
#
#   quorate up examples/nginx.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: nginx
spec:
  endpoint:
    address: 10.99.0.10
  # keepalived moves the virtual IP, as with haproxy.
  balancer: nginx-keepalived
  machines:
    - { name: lb-1, address: 10.99.0.11, zone: a, roles: [balancer] }
    - { name: lb-2, address: 10.99.0.12, zone: b, roles: [balancer] }
    - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd] }
    - { name: cp-2, address: 10.99.0.22, zone: b, roles: [control-plane, etcd] }
    - { name: cp-3, address: 10.99.0.23, zone: c, roles: [control-plane, etcd] }
    - { name: w-1, address: 10.99.0.31, zone: a, roles: [worker] }
    - { name: w-2, address: 10.99.0.32, zone: b, roles: [worker] }

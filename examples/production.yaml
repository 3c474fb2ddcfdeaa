# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# Settings that a cluster with users usually needs. To run it on your own hosts, change the addresses and add spec.ssh.
#
#   quorate up examples/production.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: production
spec:
  # Users connect to the name, so create its DNS record. Nodes use the address, and keep working while DNS is down.
  endpoint:
    name: kubernetes.example.com
    address: 10.99.0.10
  # An audit log, Pod Security and settings of the CIS benchmark.
  security:
    profile: hardened
  # Fields of a KubeletConfiguration, for all nodes.
  kubelet:
    config:
      kubeReserved: { cpu: 100m, memory: 200Mi }
      containerLogMaxSize: 20Mi
  addons:
    metricsServer: true
  # Mount network storage on all control planes and create this directory; quorate does not create it.
  backup:
    folder: /mnt/backups/production
    everyHours: 4
    keep: 42
    # Replace this key with the public key that age-keygen prints. Nobody has its secret key, so it opens no backup.
    recipients: [age1ryj93cq5nv9fam9pmruhgyvm2mvzycwxu5uav8f6njmdgneny36qmz5yz4]
  machines:
    - { name: lb-1, address: 10.99.0.11, zone: a, roles: [balancer] }
    - { name: lb-2, address: 10.99.0.12, zone: b, roles: [balancer] }
    - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd] }
    - { name: cp-2, address: 10.99.0.22, zone: b, roles: [control-plane, etcd] }
    - { name: cp-3, address: 10.99.0.23, zone: c, roles: [control-plane, etcd] }
    - { name: w-1, address: 10.99.0.31, zone: a, roles: [worker] }
    - { name: w-2, address: 10.99.0.32, zone: b, roles: [worker] }

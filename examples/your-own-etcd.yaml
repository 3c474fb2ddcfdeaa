# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# Uses an existing etcd cluster. quorate checks it (version, quorum, alarms, TLS) but does not change it. Several clusters can share one
# etcd if each has its own prefix.
#
# Put the three certificate files next to this file first. Without them, the file is invalid.
#
#   quorate apply examples/your-own-etcd.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: your-own-etcd
spec:
  endpoint:
    address: 10.99.0.10
  etcd:
    external:
      # The client addresses of all members. If one fails, an API server uses another.
      endpoints:
        - https://10.99.0.15:2379
        - https://10.99.0.16:2379
        - https://10.99.0.17:2379
      # Paths are relative to the directory of this file.
      caFile: etcd-ca.crt
      certFile: etcd-client.crt
      keyFile: etcd-client.key
      prefix: /your-own-etcd
  # Remove the # in front of ssh: machines created on this computer cannot reach an external etcd.
  # ssh: { user: root, identityFile: ~/.ssh/id_ed25519 }
  machines:
    # No machine has the role etcd.
    - { name: lb-1, address: 10.99.0.11, zone: a, roles: [balancer] }
    - { name: lb-2, address: 10.99.0.12, zone: b, roles: [balancer] }
    - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane] }
    - { name: cp-2, address: 10.99.0.22, zone: b, roles: [control-plane] }
    - { name: w-1, address: 10.99.0.31, zone: a, roles: [worker] }
    - { name: w-2, address: 10.99.0.32, zone: b, roles: [worker] }

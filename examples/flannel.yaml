# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# flannel as the network plugin (https://github.com/flannel-io/flannel#deploying-flannel-with-helm).
# It needs helm on this computer, and hosts that can pull images.
# Choose a version of the chart that supports your version of Kubernetes.
#
#   quorate apply examples/flannel.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: flannel
spec:
  endpoint:
    address: 10.99.0.10
  network:
    plugin: none
    podSubnet: 10.244.0.0/16
  addons:
    charts:
      # Its pods need privileges, which kube-system allows with every profile.
      - name: flannel
        namespace: kube-system
        repository: https://flannel-io.github.io/flannel/
        chart: flannel
        version: v0.28.11
        values:
          # The same as podSubnet.
          podCidr: 10.244.0.0/16
  machines:
    - { name: lb-1, address: 10.99.0.11, zone: a, roles: [balancer] }
    - { name: lb-2, address: 10.99.0.12, zone: b, roles: [balancer] }
    - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd] }
    - { name: cp-2, address: 10.99.0.22, zone: b, roles: [control-plane, etcd] }
    - { name: cp-3, address: 10.99.0.23, zone: c, roles: [control-plane, etcd] }
    - { name: w-1, address: 10.99.0.31, zone: a, roles: [worker] }
    - { name: w-2, address: 10.99.0.32, zone: b, roles: [worker] }

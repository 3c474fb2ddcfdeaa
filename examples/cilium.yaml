# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# Cilium as the network plugin, and instead of kube-proxy (https://docs.cilium.io/en/stable/network/kubernetes/kubeproxy-free/).
# It needs helm on this computer, and hosts that can pull images.
# Choose a version of the chart that supports your version of Kubernetes.
#
#   quorate apply examples/cilium.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: cilium
spec:
  endpoint:
    address: 10.99.0.10
  network:
    plugin: none
    podSubnet: 10.244.0.0/16
  kubeProxy:
    enabled: false
  addons:
    charts:
      - name: cilium
        namespace: kube-system
        repository: https://helm.cilium.io/
        chart: cilium
        version: 1.19.11
        values:
          kubeProxyReplacement: true
          # The endpoint. The Service kubernetes works only after Cilium has started.
          k8sServiceHost: 10.99.0.10
          k8sServicePort: 6443
          # Each node uses its part of podSubnet. Cilium's own default, 10.0.0.0/8, contains these machines.
          ipam: { mode: kubernetes }
  machines:
    - { name: lb-1, address: 10.99.0.11, zone: a, roles: [balancer] }
    - { name: lb-2, address: 10.99.0.12, zone: b, roles: [balancer] }
    - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd] }
    - { name: cp-2, address: 10.99.0.22, zone: b, roles: [control-plane, etcd] }
    - { name: cp-3, address: 10.99.0.23, zone: c, roles: [control-plane, etcd] }
    - { name: w-1, address: 10.99.0.31, zone: a, roles: [worker] }
    - { name: w-2, address: 10.99.0.32, zone: b, roles: [worker] }

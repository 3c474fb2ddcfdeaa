# yaml-language-server: $schema=../schema/cluster-v1alpha1.json
#
# Calico as the network plugin, by its operator (https://docs.tigera.io/calico/latest/getting-started/kubernetes/helm).
# Not tried: the values follow the documentation and the source of the project. It needs helm on this computer, and hosts that can pull images.
# Choose a version of the chart that supports your version of Kubernetes.
#
#   quorate apply examples/calico.yaml
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: calico
spec:
  endpoint:
    address: 10.99.0.10
  network:
    plugin: none
    podSubnet: 10.244.0.0/16
  addons:
    # From v3.32, the chart has no CustomResourceDefinitions. Then write the output of helm template for the chart crd.projectcalico.org.v1
    # to a file, and list it in manifests. With the hardened profile, also list a Namespace tigera-operator with the label
    # pod-security.kubernetes.io/enforce: privileged.
    charts:
      - name: calico
        namespace: tigera-operator
        repository: https://docs.tigera.io/calico/charts
        chart: tigera-operator
        # Earlier versions crash on Debian 13.
        version: v3.31.6
        values:
          installation:
            calicoNetwork:
              # Otherwise Calico can take a virtual IP as the address of a node.
              nodeAddressAutodetectionV4: { kubernetes: NodeInternalIP }
              # The same as quorate's kube-proxy uses.
              linuxDataplane: Nftables
              # The operator writes its defaults into this list. Without them here, Helm 4 reports a conflict in every later change.
              ipPools:
                - name: default-ipv4-ippool
                  cidr: 10.244.0.0/16
                  # Clouds drop packets from pod addresses also within a subnet, so VXLANCrossSubnet does not work there.
                  encapsulation: VXLAN
                  natOutgoing: Enabled
                  blockSize: 26
                  nodeSelector: all()
                  allowedUses: [Workload, Tunnel]
                  assignmentMode: Automatic
                  disableBGPExport: false
                  disableNewAllocations: false
  machines:
    - { name: lb-1, address: 10.99.0.11, zone: a, roles: [balancer] }
    - { name: lb-2, address: 10.99.0.12, zone: b, roles: [balancer] }
    - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd] }
    - { name: cp-2, address: 10.99.0.22, zone: b, roles: [control-plane, etcd] }
    - { name: cp-3, address: 10.99.0.23, zone: c, roles: [control-plane, etcd] }
    - { name: w-1, address: 10.99.0.31, zone: a, roles: [worker] }
    - { name: w-2, address: 10.99.0.32, zone: b, roles: [worker] }

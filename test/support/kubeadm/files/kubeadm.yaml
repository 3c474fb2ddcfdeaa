apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: VERSION
controlPlaneEndpoint: 10.99.0.10:6443
networking:
  podSubnet: 192.168.0.0/16
  serviceSubnet: 10.32.0.0/20
apiServer:
  certSANs: [api.shop.example]
  extraArgs:
  - { name: event-ttl, value: 2h }
  - { name: audit-policy-file, value: /etc/kubernetes/audit-policy.yaml }
  - { name: audit-log-path, value: /var/log/kubernetes/audit.log }
  extraVolumes:
  - { name: audit-policy, hostPath: /etc/kubernetes/audit-policy.yaml, mountPath: /etc/kubernetes/audit-policy.yaml, readOnly: true, pathType: File }
  - { name: audit-log, hostPath: /var/log/kubernetes, mountPath: /var/log/kubernetes, pathType: DirectoryOrCreate }
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
maxPods: 150
# The rest is for machines that share the kernel and the disk of one computer.
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
evictionHard: { memory.available: 50Mi, nodefs.available: 1%, nodefs.inodesFree: 1%, imagefs.available: 1% }
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
# The size of the table belongs to the shared kernel.
conntrack: { maxPerCore: 0, min: 0 }

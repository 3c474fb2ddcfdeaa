apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
kubernetesVersion: VERSION
clusterName: cluster.local
controlPlaneEndpoint: 10.99.0.21:6443
certificatesDir: /etc/kubernetes/ssl
dns: { imageTag: COREDNS }
etcd:
  external:
    endpoints: [https://10.99.0.21:2379, https://10.99.0.22:2379, https://10.99.0.23:2379]
    caFile: /etc/ssl/etcd/ssl/ca.pem
    certFile: /etc/ssl/etcd/ssl/node-cp-1.pem
    keyFile: /etc/ssl/etcd/ssl/node-cp-1-key.pem
networking:
  podSubnet: 10.233.64.0/18
  serviceSubnet: 10.233.0.0/18
apiServer:
  certSANs: [localhost, 127.0.0.1, cp-1, cp-2, cp-3]

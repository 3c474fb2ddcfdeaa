apiVersion: v1
kind: Pod
metadata: { name: nginx-proxy, namespace: kube-system }
spec:
  hostNetwork: true
  containers:
  - name: nginx-proxy
    image: registry.example/nginx:1.0
    command: [/usr/sbin/nginx, -e, stderr, -g, 'daemon off; pid /dev/shm/nginx.pid; user root root;']
    volumeMounts:
    - { name: config, mountPath: /etc/nginx, readOnly: true }
  volumes:
  - { name: config, hostPath: { path: /etc/nginx } }

apiVersion: v1
kind: Pod
metadata: { name: haproxy, namespace: kube-system }
spec:
  hostNetwork: true
  containers:
  - name: haproxy
    image: registry.example/haproxy:1.0
    command: [/usr/sbin/haproxy, -db, -f, /etc/haproxy/haproxy.cfg]
    volumeMounts:
    - { name: config, mountPath: /etc/haproxy/haproxy.cfg, readOnly: true }
    - { name: run, mountPath: /run/haproxy }
  volumes:
  - { name: config, hostPath: { path: /etc/haproxy/haproxy.cfg, type: File } }
  - { name: run, hostPath: { path: /run/haproxy, type: DirectoryOrCreate } }
---
apiVersion: v1
kind: Pod
metadata: { name: keepalived, namespace: kube-system }
spec:
  hostNetwork: true
  containers:
  - name: keepalived
    image: registry.example/keepalived:1.0
    # The files with the process IDs outlive the container.
    command: [sh, -c, 'for file in /run/*.pid; do : > $file; done; exec /usr/sbin/keepalived --dont-fork --log-console --vrrp']
    securityContext:
      capabilities: { add: [NET_ADMIN, NET_BROADCAST, NET_RAW] }
    volumeMounts:
    - { name: config, mountPath: /etc/keepalived/keepalived.conf, readOnly: true }
    - { name: run, mountPath: /run }
  volumes:
  - { name: run, emptyDir: { medium: Memory } }
  - { name: config, hostPath: { path: /etc/keepalived/keepalived.conf, type: File } }

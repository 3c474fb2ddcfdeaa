# A network plugin that quorate does not know. Like flannel with host-gw, it puts the pods of a node on a bridge and adds a route to each other node.
apiVersion: v1
kind: Namespace
metadata: { name: podnet }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: podnet, namespace: podnet }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: podnet }
rules:
- { apiGroups: [''], resources: [nodes], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: podnet }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: podnet }
subjects:
- { kind: ServiceAccount, name: podnet, namespace: podnet }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: podnet, namespace: podnet }
spec:
  selector:
    matchLabels: { app: podnet }
  template:
    metadata:
      labels: { app: podnet }
    spec:
      hostNetwork: true
      serviceAccountName: podnet
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 1
      tolerations: [{ operator: Exists }]
      volumes:
      - { name: cni, hostPath: { path: /etc/cni/net.d, type: DirectoryOrCreate } }
      containers:
      - name: podnet
        image: registry.example/podnet:1.0
        securityContext:
          capabilities: { add: [NET_ADMIN] }
        env:
        - { name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
        volumeMounts:
        - { name: cni, mountPath: /etc/cni/net.d }
        command:
        - sh
        - -c
        - |
          cd /etc/cni/net.d
          fields='{.metadata.name} {.status.addresses[?(@.type=="InternalIP")].address} {.spec.podCIDR}{"\n"}'
          while :; do
            kubectl get nodes --watch -o jsonpath="$fields" | while read -r name address range; do
              [ -n "$range" ] || continue
              if [ "$name" != "$NODE" ]; then
                ip route replace "$range" via "$address"
              elif [ ! -e 10-podnet.conflist ]; then
                printf '{"cniVersion": "1.0.0", "name": "podnet", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "hairpinMode": true, "ipMasq": true, "ipam": {"type": "host-local", "subnet": "%s"}}]}\n' "$range" >new
                mv new 10-podnet.conflist
              fi
            done
            sleep 1
          done

apiVersion: v1
kind: PersistentVolume
metadata:
  name: {{ .Release.Name }}-db
spec:
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: { path: {{ .Values.database.folder }}/volume }
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - { key: kubernetes.io/hostname, operator: In, values: [{{ .Values.database.node }}] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
spec:
  serviceName: db
  selector:
    matchLabels: { app: db }
  template:
    metadata:
      labels: { app: db }
    spec:
      tolerations:
        - { key: dedicated, value: db, effect: NoSchedule }
      containers:
        - name: postgres
          image: {{ include "shop.image" (list . "postgres") }}
          env:
            - { name: PGDATA, value: /volume/data }
          command:
            - sh
            - -ec
            # The rename comes last, so a container that is killed before it begins again.
            - |
              if [ ! -d "$PGDATA" ]; then
                rm -rf /volume/new
                initdb --auth trust --encoding UTF8 /volume/new
                echo 'host all all all trust' >>/volume/new/pg_hba.conf
                echo 'create table orders (id text primary key)' | postgres --single -D /volume/new postgres
                mv /volume/new "$PGDATA"
              fi
              exec postgres -c listen_addresses=0.0.0.0 -c shared_buffers=16MB
          readinessProbe:
            tcpSocket: { port: 5432 }
            periodSeconds: 2
          volumeMounts:
            - { name: data, mountPath: /volume }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: local
        resources:
          requests: { storage: 1Gi }
---
{{ include "shop.serve" (list "db" 5432) }}

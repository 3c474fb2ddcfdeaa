# Inserts a row every second, through DNS and the Service, and notes each one that the database has acknowledged.
# The notes are on the node, outside the volume of the database, so that they outlast both pods.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: writer
spec:
  selector:
    matchLabels: { app: writer }
  template:
    metadata:
      labels: { app: writer }
    spec:
      nodeSelector: { kubernetes.io/hostname: {{ .Values.database.node }} }
      tolerations:
        - { key: dedicated, value: db, effect: NoSchedule }
      terminationGracePeriodSeconds: 1
      containers:
        - name: psql
          image: {{ include "shop.image" (list . "postgres") }}
          env:
            - { name: PGHOST, value: db.{{ .Release.Namespace }}.svc }
            - { name: PGCONNECT_TIMEOUT, value: "3" }
          command:
            - sh
            - -c
            - |
              while sleep 1; do
                read -r id </proc/sys/kernel/random/uuid
                timeout 10 psql -qc "insert into orders values ('$id')" && echo "$id" >>/notes/acknowledged
              done
          volumeMounts:
            - { name: notes, mountPath: /notes }
      volumes:
        - { name: notes, hostPath: { path: {{ .Values.database.folder }}/notes, type: Directory } }

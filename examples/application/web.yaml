# A web server that survives the loss of a worker or a zone. This is a manifest for Kubernetes, not a cluster file.
#
#   quorate kubectl apply -f examples/application/web.yaml
#   quorate drill --quick --probe http://web.default.svc:80/
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  # One replica serves while the other is gone.
  replicas: 2
  selector:
    matchLabels: { app: web }
  template:
    metadata:
      labels: { app: web }
    spec:
      # The replicas run in different zones. Zones without a usable worker do not count, and neither do the pods of an earlier version.
      # With minDomains, a replica waits for a second zone. Otherwise both would stay in one zone after a reboot.
      topologySpreadConstraints:
        - maxSkew: 1
          minDomains: 2
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: web }
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: nginx
          image: nginx:stable
          ports:
            - { name: http, containerPort: 80 }
          # The Service sends requests only to pods that respond.
          readinessProbe:
            httpGet: { path: /, port: http }
            periodSeconds: 2
          # A pod that is stopped keeps serving until every node has removed it from the Service.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: { app: web }
  ports:
    - { port: 80, targetPort: http }
---
# Reboots and upgrades move one replica at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: web }

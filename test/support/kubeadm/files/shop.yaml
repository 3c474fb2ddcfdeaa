apiVersion: v1
kind: Namespace
metadata: { name: shop }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: shop }
spec:
  replicas: 2
  selector:
    matchLabels: { app: web }
  template:
    metadata:
      labels: { app: web }
    spec:
      nodeSelector: { shop.example/tier: front }
      containers:
      - name: web
        image: registry.example/shop:1.0
        command: [/agnhost, netexec, --http-port=8080]
        readinessProbe:
          httpGet: { path: /healthz, port: 8080 }
          periodSeconds: 2
          timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: shop }
spec:
  selector: { app: web }
  ports: [{ port: 80, targetPort: 8080 }]
---
# Nothing creates this pod again if it is evicted.
apiVersion: v1
kind: Pod
metadata: { name: till, namespace: shop }
spec:
  containers:
  - name: till
    image: registry.example/shop:1.0
    command: [sh, -c, 'echo the till is open; exec /agnhost pause']

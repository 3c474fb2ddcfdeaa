apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 2
  selector:
    matchLabels: { app: web }
  template:
    metadata:
      labels: { app: web }
    spec:
      {{- include "shop.spread" "web" | nindent 6 }}
      containers:
        - name: nginx
          image: {{ include "shop.image" (list . "nginx") }}
          readinessProbe:
            httpGet: { path: /, port: 80 }
            periodSeconds: 2
          lifecycle:
            preStop:
              sleep: { seconds: 3 }
---
{{ include "shop.serve" (list "web" 80) }}

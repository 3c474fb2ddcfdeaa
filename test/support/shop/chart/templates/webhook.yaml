{{- $name := printf "webhook.%s.svc" .Release.Namespace }}
{{- $tls := (lookup "v1" "Secret" .Release.Namespace "webhook").data }}
{{- if not $tls }}
  {{- $new := genSelfSignedCertWithKey $name nil (list $name) 3650 (genPrivateKey "ecdsa") }}
  {{- $tls = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: webhook
type: kubernetes.io/tls
data: {{ toJson $tls }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: webhook
data:
  admit.js: {{ .Files.Get "files/admit.js" | toJson }}
  nginx.conf: |
    load_module /usr/lib/nginx/modules/ngx_http_js_module.so;
    user nginx;
    error_log stderr;
    events {}
    http {
      access_log off;
      js_import /etc/nginx/admit.js;
      server {
        listen 443 ssl;
        ssl_certificate /tls/tls.crt;
        ssl_certificate_key /tls/tls.key;
        client_body_buffer_size 1m;
        location / { js_content admit.admit; }
      }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: webhook
spec:
  replicas: 2
  selector:
    matchLabels: { app: webhook }
  template:
    metadata:
      labels: { app: webhook }
    spec:
      {{- include "shop.spread" "webhook" | nindent 6 }}
      containers:
        - name: nginx
          image: {{ include "shop.image" (list . "nginx") }}
          readinessProbe:
            tcpSocket: { port: 443 }
            periodSeconds: 2
          lifecycle:
            preStop:
              sleep: { seconds: 3 }
          volumeMounts:
            - { name: config, mountPath: /etc/nginx }
            - { name: tls, mountPath: /tls }
      volumes:
        - { name: config, configMap: { name: webhook } }
        - { name: tls, secret: { secretName: webhook } }
---
{{ include "shop.serve" (list "webhook" 443) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ .Release.Name }}
webhooks:
  - name: products.shop.example
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    clientConfig:
      service: { name: webhook, namespace: {{ .Release.Namespace }} }
      caBundle: {{ index $tls "tls.crt" }}
    rules:
      - { apiGroups: [shop.example], apiVersions: [v1], resources: [products], operations: [CREATE, UPDATE] }

{{/* The reference of an image. Takes the root context and the name of the image. */}}
{{- define "shop.image" -}}
{{ required "set registry to HOST:PORT" (index . 0).Values.registry }}/{{ index . 1 }}:1
{{- end }}

{{/* A Service and a disruption budget for the pods with the label app=NAME. Takes the name and the port. */}}
{{- define "shop.serve" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ index . 0 }}
spec:
  selector: { app: {{ index . 0 }} }
  ports:
    - port: {{ index . 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ index . 0 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: {{ index . 0 }} }
{{- end }}

{{/* Puts the pods with the label app=NAME in different zones. Takes the name. */}}
{{- define "shop.spread" -}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels: { app: {{ . }} }
    matchLabelKeys: [pod-template-hash]
{{- end }}

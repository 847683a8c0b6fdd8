apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}-config
  labels: {{- include "sluice.labels" . | nindent 4 }}
data: {{- include "sluice.nodeFiles" . | nindent 2 }}
---
# The pods record the cluster ID and the initial controllers here. Keep it for as long as the volumes exist.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}-identity
  labels: {{- include "sluice.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep

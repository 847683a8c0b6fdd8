apiVersion: v1
kind: ConfigMap
metadata: {{- include "sluice.metadata" (list . (print (include "sluice.name" .) "-config")) | nindent 2 }}
data: {{- include "sluice.nodeFiles" . | nindent 2 }}
---
# The pods record the cluster ID and the initial controllers here. Keep it for as long as the volumes exist.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "sluice.metadata" (list . (print (include "sluice.name" .) "-identity")) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep

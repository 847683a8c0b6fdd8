{{- if include "sluice.generatesPassword" . }}
# The first pod writes the user name and a random password here.
apiVersion: v1
kind: Secret
metadata: {{- include "sluice.metadata" (list . (include "sluice.saslSecret" .)) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
{{- end }}

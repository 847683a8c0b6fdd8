{{- if .Values.networkPolicy.enabled }}
{{- $name := include "sluice.name" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "sluice.metadata" (list . $name) | nindent 2 }}
spec:
  podSelector: {{- include "sluice.nodeSelector" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {{- include "sluice.nodeSelector" . | nindent 12 }}
        - podSelector:
            matchExpressions:
              - { key: app, operator: In, values: [{{ $name }}-check, {{ $name }}-apply] }
    {{- /* A rule with an empty list of peers would allow every source, so it is left out. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - port: 7080
        {{- range include "sluice.clientPorts" $ | fromJson }}
        - port: {{ int . }}
        {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - port: 7080
    {{- end }}
    {{- with and .Values.external.enabled .Values.networkPolicy.external }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - port: 7094
    {{- end }}
{{- end }}

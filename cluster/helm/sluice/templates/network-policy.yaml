{{- if .Values.networkPolicy.enabled }}
{{- $name := include "sluice.name" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
spec:
  podSelector: {{- include "sluice.nodeSelector" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {{- include "sluice.nodeSelector" . | nindent 12 }}
        - podSelector:
            matchLabels:
              app: {{ $name }}-check
    {{- /* A rule with an empty list of peers would allow every source, so it is left out. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - port: 7080
        {{- range until (int $.Values.brokers.processes) }}
        - port: {{ add 7092 (mul . 100) }}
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

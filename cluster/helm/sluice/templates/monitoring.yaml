{{- $job := include "sluice.job" . }}
{{- if .Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "sluice.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (include "sluice.labels" . | fromYaml) .Values.podMonitor.labels | toYaml | nindent 4 }}
spec:
  selector: {{- include "sluice.nodeSelector" . | nindent 4 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.podMonitor.interval }}
      {{- with .Values.podMonitor.secretName }}
      basicAuth:
        username: { name: {{ quote . }}, key: username }
        password: { name: {{ quote . }}, key: password }
      {{- with $.Values.tls }}
      {{- if .enabled }}
      scheme: https
      tlsConfig:
        # Prometheus connects to the address of the pod, which the certificate does not name.
        serverName: {{ include "sluice.name" $ }}.{{ $.Release.Namespace }}.svc
        ca:
          {{- if (.ca).configMapName }}
          configMap: { name: {{ quote .ca.configMapName }}, key: {{ .ca.key | default "ca.crt" | quote }} }
          {{- else }}
          secret: { name: {{ quote .secretName }}, key: ca.crt }
          {{- end }}
      {{- end }}
      {{- end }}
      {{- end }}
      relabelings:
        - action: replace
          targetLabel: job
          replacement: {{ quote $job }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
{{- $rules := .Files.Get "files/alerts.yaml" | fromYaml }}
{{- /* The rules describe one cluster. Restrict every metric to this release, so that several can share a Prometheus. */}}
{{- $metric := `\b((?:kafka|sluice|process|nodejs)_\w+|up)` }}
{{- range $rules.groups }}
  {{- range .rules }}
    {{- $expr := regexReplaceAll `job=~?"[^"]*",? ?` .expr "" }}
    {{- $expr = regexReplaceAll (print $metric `([^\w{]|$)`) $expr "${1}{}${2}" }}
    {{- $expr = regexReplaceAll (print $metric `\{`) $expr (printf `${1}{job=%q,` $job) | replace ",}" "}" }}
    {{- $_ := set . "expr" $expr }}
    {{- $_ := set . "labels" (merge (dict "job" $job "namespace" $.Release.Namespace) (.labels | default dict)) }}
  {{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "sluice.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (include "sluice.labels" . | fromYaml) .Values.prometheusRule.labels | toYaml | nindent 4 }}
spec: {{- toYaml $rules | nindent 2 }}
{{- end }}

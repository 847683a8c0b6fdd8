{{/* The name of the brokers' StatefulSet and Service, and the prefix of all other names. */}}
{{- define "sluice.name" -}}
{{- $default := ternary .Release.Name (printf "%s-sluice" .Release.Name) (contains "sluice" .Release.Name) -}}
{{- .Values.fullnameOverride | default $default -}}
{{- end }}

{{/* The StatefulSets and their headless Services, as a JSON object by name. Values are the keys of .Values. */}}
{{- define "sluice.sets" -}}
{{- $name := include "sluice.name" . -}}
{{- $sets := dict $name "brokers" -}}
{{- if .Values.controllers.dedicated }}{{ $_ := set $sets (printf "%s-controller" $name) "controllers" }}{{ end -}}
{{- toJson $sets -}}
{{- end }}

{{- define "sluice.labels" -}}
{{- $own := dict "app.kubernetes.io/name" "sluice" "app.kubernetes.io/instance" .Release.Name -}}
{{- merge $own (.Values.commonLabels | default dict) | toYaml -}}
{{- end }}

{{/* The name, namespace and labels of a resource. Takes (list $ NAME). */}}
{{- define "sluice.metadata" -}}
name: {{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels: {{- include "sluice.labels" (first .) | nindent 2 }}
{{- end }}

{{/* The labels of a pod. Takes (list $ APP). */}}
{{- define "sluice.podLabels" -}}
{{- $root := first . -}}
{{- merge (dict "app" (last .)) (include "sluice.labels" $root | fromYaml) ($root.Values.podLabels | default dict) | toYaml -}}
{{- end }}

{{- define "sluice.serviceAccount" -}}
{{ .Values.serviceAccount.existing | default (include "sluice.name" .) }}
{{- end }}

{{/* Not empty if the pods generate the password of the nodes' user. */}}
{{- define "sluice.generatesPassword" -}}
{{ if not (or .Values.allowAnonymous .Values.sasl.secretName) }}true{{ end }}
{{- end }}

{{- define "sluice.saslSecret" -}}
{{ .Values.sasl.secretName | default (print (include "sluice.name" .) "-admin") }}
{{- end }}

{{/* Selects the pods of all nodes. */}}
{{- define "sluice.nodeSelector" -}}
matchExpressions:
  - key: app
    operator: In
    values: {{ include "sluice.sets" . | fromJson | keys | sortAlpha | toJson }}
{{- end }}

{{/* The label `job` of this release's metrics. */}}
{{- define "sluice.job" -}}
{{ .Release.Namespace }}/{{ include "sluice.name" . }}
{{- end }}

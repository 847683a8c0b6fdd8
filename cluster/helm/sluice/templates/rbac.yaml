{{- $name := include "sluice.name" . -}}
{{- $external := .Values.external -}}
{{- if not .Values.serviceAccount.existing }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "sluice.metadata" (list . $name) | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "sluice.metadata" (list . $name) | nindent 2 }}
rules:
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [{{ $name }}-identity]
    verbs: [get, patch]
  {{- if include "sluice.generatesPassword" . }}
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [{{ include "sluice.saslSecret" . }}]
    verbs: [get, patch]
  {{- end }}
  {{- if $external.enabled }}
  - apiGroups: ['']
    resources: [services]
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "sluice.metadata" (list . $name) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.serviceAccount" . }}
{{- if or .Values.racks.enabled (and $external.enabled (eq $external.type "NodePort") (not $external.host)) }}
{{- $globalName := printf "%s:%s" .Release.Namespace $name | quote }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $globalName }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
rules:
  - apiGroups: ['']
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $globalName }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $globalName }}
subjects:
  - kind: ServiceAccount
    name: {{ include "sluice.serviceAccount" . }}
    namespace: {{ quote .Release.Namespace }}
{{- end }}

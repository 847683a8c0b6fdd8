{{- /* Hooks run before the release's resources change, or exist, so the Job has a separate ConfigMap and account. */}}
{{- define "sluice.hookMetadata" -}}
{{ include "sluice.metadata" (list . (print (include "sluice.name" .) "-check")) }}
annotations:
  helm.sh/hook: pre-upgrade,pre-rollback
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- if .Values.upgradeCheck.enabled }}
{{- $name := include "sluice.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "sluice.hookMetadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "sluice.hookMetadata" . | nindent 2 }}
rules:
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [{{ $name }}-config]
    verbs: [get]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}, {{ $name }}-controller]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "sluice.hookMetadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-check
subjects:
  - kind: ServiceAccount
    name: {{ $name }}-check
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "sluice.hookMetadata" . | nindent 2 }}
data: {{- include "sluice.scripts" (list . (list "check-upgrade.mjs" "scale-down.mjs" "settings.mjs" "clients.mjs")) | nindent 2 }}
  node.yaml: {{ include "sluice.nodeConfig" . | quote }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "sluice.hookMetadata" . | nindent 2 }}
    helm.sh/hook-weight: '1'
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels: {{- include "sluice.podLabels" (list . (print $name "-check")) | nindent 8 }}
      {{- with .Values.upgradeCheck.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}-check
      {{- include "sluice.auxiliaryPodFields" . | nindent 6 }}
      containers:
        - name: check
          {{- include "sluice.containerFields" . | nindent 10 }}
          command: [node, /etc/sluice/chart/check-upgrade.mjs]
          env:
            {{- /* No pod has generated the password yet if this upgrade turns SASL on. */}}
            {{- $context := dict "Values" .Values "Release" .Release "isPasswordOptional" (include "sluice.generatesPassword" .) }}
            {{- include "sluice.clientEnv" $context | nindent 12 }}
            - name: BROKER_REPLICAS
              value: {{ int .Values.brokers.replicas | quote }}
            - name: BROKER_PROCESSES
              value: {{ int .Values.brokers.processes | quote }}
          resources: {{- include "sluice.auxiliaryResources" "256Mi" | nindent 12 }}
          volumeMounts: {{- include "sluice.volumeMounts" . | nindent 12 }}
      volumes: {{- include "sluice.volumes" (list . (print $name "-check")) | nindent 8 }}
{{- end }}

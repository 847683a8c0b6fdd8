{{- with (.Values.apply).resources }}
{{- $name := printf "%s-apply" (include "sluice.name" $) }}
{{- $apply := $.Values.apply }}
{{- $hook := dict "helm.sh/hook" "post-install,post-upgrade,post-rollback" "helm.sh/hook-delete-policy" "before-hook-creation" }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "sluice.metadata" (list $ $name) | nindent 2 }}
data: {{- include "sluice.scripts" (list $ (list "apply.mjs" "clients.mjs")) | nindent 2 }}
  resources.yaml: {{ toJson . | quote }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "sluice.metadata" (list $ $name) | nindent 2 }}
  annotations: {{- toYaml $hook | nindent 4 }}
spec:
  # A node that restarts can fail one attempt.
  backoffLimit: 2
  template:
    metadata:
      labels: {{- include "sluice.podLabels" (list $ $name) | nindent 8 }}
      {{- with $apply.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "sluice.auxiliaryPodFields" $ | nindent 6 }}
      containers:
        - name: apply
          {{- include "sluice.containerFields" $ | nindent 10 }}
          command: [node, /etc/sluice/chart/apply.mjs]
          {{- with $apply.options }}
          args: {{ toJson . }}
          {{- end }}
          env:
            {{- include "sluice.clientEnv" $ | nindent 12 }}
            {{- with $apply.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources: {{- include "sluice.auxiliaryResources" "256Mi" | nindent 12 }}
          volumeMounts: {{- include "sluice.volumeMounts" $ | nindent 12 }}
      volumes: {{- include "sluice.volumes" (list $ $name) | nindent 8 }}
{{- end }}

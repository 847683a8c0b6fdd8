{{- if (.Values.rollout).enabled }}
{{- $name := printf "%s-rollout" (include "sluice.name" .) }}
{{- $sets := include "sluice.sets" . | fromJson }}
{{- $pods := list }}
{{- range $set, $kind := $sets }}
  {{- range until (int (get $.Values $kind).replicas) }}{{ $pods = append $pods (printf "%s-%d" $set .) }}{{ end }}
{{- end }}
{{- $scripts := include "sluice.scripts" (list . (list "rollout.mjs" "rollout-plan.mjs" "clients.mjs")) }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "sluice.metadata" (list . $name) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "sluice.metadata" (list . $name) | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: {{ keys $sets | sortAlpha | toJson }}
    verbs: [get]
  - apiGroups: ['']
    resources: [pods]
    verbs: [list]
  - apiGroups: ['']
    resources: [pods]
    resourceNames: {{ toJson $pods }}
    verbs: [delete]
  - apiGroups: ['']
    resources: [pods/eviction]
    resourceNames: {{ toJson $pods }}
    verbs: [create]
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
    name: {{ $name }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "sluice.metadata" (list . $name) | nindent 2 }}
data: {{- $scripts | nindent 2 }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "sluice.metadata" (list . $name) | nindent 2 }}
spec:
  replicas: 1
  # Two of these pods could each replace a node. With an image that cannot be pulled, none replaces any.
  strategy:
    type: Recreate
  # A rollout lasts as long as the nodes need to catch up.
  progressDeadlineSeconds: 86400
  selector:
    matchLabels:
      app: {{ $name }}
  template:
    metadata:
      labels: {{- include "sluice.podLabels" (list . $name) | nindent 8 }}
      {{- /* A new pod for each change of the nodes, which is not ready until they all have it. */}}
      {{- $checksum := print $scripts (include (print .Template.BasePath "/statefulsets.yaml") .) | sha256sum }}
      annotations: {{- merge (dict "checksum/nodes" $checksum) (.Values.rollout.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "sluice.auxiliaryPodFields" . | nindent 6 }}
      containers:
        - name: rollout
          {{- include "sluice.containerFields" . | nindent 10 }}
          command: [node, /etc/sluice/chart/rollout.mjs]
          env:
            {{- include "sluice.apiEnv" . | nindent 12 }}
            - name: STATEFUL_SETS
              value: {{ keys $sets | sortAlpha | reverse | join "," }}
            - name: MIN_READY_SECONDS
              value: {{ int .Values.rollout.minReadySeconds | quote }}
          readinessProbe:
            httpGet:
              port: 7080
            periodSeconds: 3
          resources: {{- include "sluice.auxiliaryResources" "64Mi" | nindent 12 }}
          volumeMounts:
            - name: chart
              mountPath: /etc/sluice/chart
      volumes:
        - name: chart
          configMap:
            name: {{ $name }}
{{- end }}

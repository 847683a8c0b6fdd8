{{- range $name, $kind := include "sluice.sets" . | fromJson }}
{{- $set := get $.Values $kind }}
{{- $isBroker := eq $kind "brokers" }}
{{- /* The names of the claims, which are also their mount points. */}}
{{- $claims := list "data" }}
{{- range untilStep 1 (int ($set.persistence.count | default 1)) 1 }}{{ $claims = append $claims (printf "data-%d" .) }}{{ end }}
{{- $certified := list }}
{{- range include "sluice.listeners" $ | fromJsonArray }}
  {{- if and $isBroker .secretName }}{{ $certified = append $certified . }}{{ end }}
{{- end }}
{{- if $.Values.podDisruptionBudget.enabled }}
---
# Evict one node at a time: the others keep every partition writable.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "sluice.metadata" (list $ $name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: {{ $name }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "sluice.metadata" (list $ $name) | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ int $set.replicas }}
  # The first node is ready only once a majority of the controllers is running.
  podManagementPolicy: Parallel
  {{- if ($.Values.rollout).enabled }}
  # The Deployment {{ include "sluice.name" $ }}-rollout replaces the pods.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null
  {{- else }}
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: {{ int ($.Values.rollout).minReadySeconds }}
  {{- end }}
  selector:
    matchLabels:
      app: {{ $name }}
  template:
    metadata:
      labels: {{- include "sluice.podLabels" (list $ $name) | nindent 8 }}
      annotations: {{- merge (dict "checksum/config" (include "sluice.nodeFiles" $ | sha256sum) "kubectl.kubernetes.io/default-container" "sluice") ($.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ include "sluice.serviceAccount" $ }}
      terminationGracePeriodSeconds: {{ int $.Values.terminationGracePeriodSeconds }}
      {{- include "sluice.podFields" $ | nindent 6 }}
      {{- with $set.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $set.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- $selector := dict "matchLabels" (dict "app" $name) }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
      {{- if or $set.nodeAffinity (ne $set.antiAffinity "none") }}
      affinity:
        {{- with $set.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if eq $set.antiAffinity "required" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
        {{- else if eq $set.antiAffinity "preferred" }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution: {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
        {{- end }}
      {{- end }}
      {{- if $.Values.racks.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ quote $.Values.racks.nodeLabel }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {{- toYaml $selector | nindent 12 }}
      {{- end }}
      {{- if or (include "sluice.generatesPassword" $) $.Values.initContainers }}
      initContainers:
        {{- if include "sluice.generatesPassword" $ }}
        - name: credentials
          {{- include "sluice.containerFields" $ | nindent 10 }}
          command: [node, /etc/sluice/chart/credentials.mjs]
          env:
            {{- include "sluice.apiEnv" $ | nindent 12 }}
            - name: SECRET
              value: {{ include "sluice.saslSecret" $ }}
            - name: SLUICE_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: {{ include "sluice.saslSecret" $ }}
                  key: password
                  optional: true
          {{- /* The node's own values keep the pod's requests and its QoS class. */}}
          {{- with $set.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - name: chart
              mountPath: /etc/sluice/chart
        {{- end }}
        {{- with $.Values.initContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: sluice
          {{- include "sluice.containerFields" $ | nindent 10 }}
          command: [node, /etc/sluice/chart/start.mjs]
          env:
            {{- range $variable, $field := dict "POD" "metadata.name" "POD_IP" "status.podIP" "KUBERNETES_NODE" "spec.nodeName" }}
            - name: {{ $variable }}
              valueFrom:
                fieldRef:
                  fieldPath: {{ $field }}
            {{- end }}
            {{- include "sluice.clientEnv" $ | nindent 12 }}
            - name: LISTEN_ADDRESS
              value: {{ quote $.Values.listenAddress }}
            - name: DATA_DIR
              value: /data
            {{- if not (hasKey $.Values.config "leader.imbalance.delay.ms") }}
            # Clients may still get the old address of a restarted pod from DNS.
            - name: SLUICE_LEADER_IMBALANCE_DELAY_MS
              value: '30000'
            {{- end }}
            {{- if $certified }}
            - name: LISTENER_TLS_DIR
              value: /etc/sluice/tls-of
            {{- end }}
            {{- if $isBroker }}
            - name: SLUICE_BROKER_PROCESSES
              value: {{ int $set.processes | quote }}
            {{- end }}
            {{- /* With these, sluice backup works in the pod without options. */}}
            {{- range $key, $value := pick $.Values.objectStore "url" "endpoint" "region" }}
            {{- $variable := printf "SLUICE_REMOTE_LOG_STORAGE_%s" (upper $key) }}
            {{- if and $value (not (has $variable (include "sluice.extraEnvNames" $ | fromJsonArray))) }}
            - name: {{ $variable }}
              value: {{ quote $value }}
            {{- end }}
            {{- end }}
            {{- if $.Values.objectStore.secretName }}
            {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
            - name: {{ . }}
              valueFrom:
                secretKeyRef:
                  name: {{ quote $.Values.objectStore.secretName }}
                  key: {{ . }}
            {{- end }}
            {{- end }}
            {{- with $.Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            {{- if $isBroker }}
            {{- range $portName, $port := include "sluice.clientPorts" $ | fromJson }}
            - name: {{ $portName }}
              containerPort: {{ int $port }}
            {{- end }}
            {{- if $.Values.external.enabled }}
            - name: external
              containerPort: 7094
            {{- end }}
            {{- end }}
            - name: quorum
              containerPort: {{ include "sluice.quorumPort" $ }}
            - name: http
              containerPort: 7080
          # Allows 30 minutes, because a restart during log recovery would only begin it again.
          startupProbe:
            {{- if has (int $.Values.securingRound) (list 1 2) }}
            # A controller leaves the quorum to change its address. No other pod may stop before it is back.
            exec:
              command: [sh, -c, test -e /tmp/in-quorum]
            {{- else }}
            httpGet:
              path: /livez
              port: http
            {{- end }}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          {{- with $set.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            {{- range $claims }}
            - name: {{ . }}
              mountPath: /{{ . }}
            {{- end }}
            {{- range $certified }}
            - name: tls-of-{{ .name }}
              mountPath: /etc/sluice/tls-of/{{ .name }}
            {{- end }}
            {{- include "sluice.volumeMounts" $ | nindent 12 }}
            {{- with $.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $.Values.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- range $certified }}
        - name: tls-of-{{ .name }}
          secret:
            secretName: {{ quote .secretName }}
            items:
              - { key: tls.crt, path: tls.crt }
              - { key: tls.key, path: tls.key }
        {{- end }}
        {{- include "sluice.volumes" (list $ (printf "%s-config" (include "sluice.name" $))) | nindent 8 }}
        {{- with $.Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- range $claims }}
    - metadata:
        name: {{ . }}
        {{- with $set.persistence.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $set.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $set.persistence.size }}
    {{- end }}
{{- end }}

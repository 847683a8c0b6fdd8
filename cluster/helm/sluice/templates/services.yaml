{{- range $name, $kind := include "sluice.sets" . | fromJson }}
---
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list $ $name) | nindent 2 }}
spec:
  clusterIP: None
  # Nodes must resolve each other's DNS names to become ready.
  publishNotReadyAddresses: true
  selector:
    app: {{ $name }}
  ports:
    {{- if eq $kind "brokers" }}
    {{- range $portName, $port := include "sluice.clientPorts" $ | fromJson }}
    - name: {{ $portName }}
      port: {{ int $port }}
    {{- end }}
    {{- end }}
    - name: quorum
      port: {{ include "sluice.quorumPort" $ }}
    - name: http
      port: 7080
{{- end }}
{{- $name := include "sluice.name" . }}
---
# For the first connection of a client, and for the HTTP port. It selects only brokers that are ready.
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list . (print $name "-bootstrap")) | nindent 2 }}
spec:
  selector:
    app: {{ $name }}
  ports:
    {{- range $portName, $port := include "sluice.clientPorts" . | fromJson }}
    - name: {{ $portName }}
      port: {{ int $port }}
    {{- end }}
    - name: http
      port: 7080
{{- with .Values.external }}
{{- if .enabled }}
{{- $external := . }}
{{- range $index, $id := prepend (until (int $.Values.brokers.replicas) | toStrings) "bootstrap" }}
---
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list $ (print $name "-external-" $id)) | nindent 2 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ replace "{id}" $id $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  {{- with $external.trafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- if eq $external.type "LoadBalancer" }}
  {{- with get ($external.loadBalancerIPs | default dict) $id }}
  loadBalancerIP: {{ quote . }}
  {{- end }}
  {{- with $external.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- if ne $id "bootstrap" }}
  # A broker leads partitions before it is ready, while its other replicas catch up.
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    app: {{ $name }}
    {{- if ne $id "bootstrap" }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
    {{- end }}
  ports:
    - name: external
      port: {{ int $external.port }}
      targetPort: 7094
      {{- with $external.firstNodePort }}
      nodePort: {{ add . $index }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- range $name, $kind := include "sluice.sets" . | fromJson }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" $ | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must resolve each other's DNS names to become ready.
  publishNotReadyAddresses: true
  selector:
    app: {{ $name }}
  ports:
    {{- if eq $kind "brokers" }}
    - name: clients
      port: 7092
    {{- range untilStep 1 (int $.Values.brokers.processes) 1 }}
    - name: clients-{{ . }}
      port: {{ add 7092 (mul . 100) }}
    {{- end }}
    {{- end }}
    - name: quorum
      port: 7093
    - name: http
      port: 7080
{{- end }}
{{- $name := include "sluice.name" . }}
{{- with .Values.external }}
{{- if .enabled }}
{{- $external := . }}
{{- range $index, $id := prepend (until (int $.Values.brokers.replicas) | toStrings) "bootstrap" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external-{{ $id }}
  labels: {{- include "sluice.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ replace "{id}" $id $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  {{- if eq $external.type "LoadBalancer" }}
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

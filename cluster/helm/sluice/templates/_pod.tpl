{{/*
What the scripts need to know about the release. It is part of the pods' checksum, so it must not contain the number of
brokers: scaling would restart the running ones.
*/}}
{{- define "sluice.release" -}}
{{- $external := .Values.external -}}
{{- toJson (dict
  "name" (include "sluice.name" .)
  "controllerCount" .Values.controllers.replicas
  "hasDedicatedControllers" .Values.controllers.dedicated
  "protocol" (printf "%s%s" (ternary "SASL_" "" .Values.sasl.enabled) (ternary "SSL" "PLAINTEXT" .Values.tls.enabled))
  "superUsers" .Values.sasl.superUsers
  "rackLabel" (ternary .Values.racks.nodeLabel "" .Values.racks.enabled)
  "external" (ternary (pick $external "type" "host" "port" "firstNodePort") nil $external.enabled)
) -}}
{{- end }}

{{/* The nodes' configuration file. JSON is valid YAML, keeps every character, and prints large numbers in full. */}}
{{- define "sluice.nodeConfig" -}}
{{- $config := deepCopy .Values.config -}}
{{- range $key := list "url" "endpoint" "region" -}}
{{- with get $.Values.objectStore $key }}{{ $_ := set $config (printf "remote.log.storage.%s" $key) . }}{{ end -}}
{{- end -}}
{{- toJson $config -}}
{{- end }}

{{/* ConfigMap entries for the listed scripts. Takes (list $ NAMES). */}}
{{- define "sluice.scripts" -}}
{{- $root := first . -}}
release.json: {{ include "sluice.release" $root | quote }}
{{- range last . }}
{{ . }}: |
  {{- $root.Files.Get (printf "scripts/%s" .) | replace "\r\n" "\n" | trim | nindent 2 }}
{{- end }}
{{- end }}

{{- define "sluice.nodeFiles" -}}
node.yaml: {{ include "sluice.nodeConfig" . | quote }}
{{ include "sluice.scripts" (list . (list "start.mjs" "settings.mjs" "identity.mjs" "placement.mjs" "clients.mjs")) }}
{{- end }}

{{/* The fields that the pods of the nodes and of the upgrade check have in common. */}}
{{- define "sluice.podFields" -}}
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.podSecurityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "sluice.containerFields" -}}
{{- $image := .Values.image -}}
image: {{ print $image.repository (and $image.tag (print ":" $image.tag)) (and $image.digest (print "@" $image.digest)) | quote }}
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- with .Values.securityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* With these variables, the sluice command works in the pod without options. */}}
{{- define "sluice.clientEnv" -}}
- name: NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
- name: SERVICE_ACCOUNT_DIR
  value: /var/run/secrets/kubernetes.io/serviceaccount
- name: SLUICE_BOOTSTRAP
  value: {{ include "sluice.name" . }}.$(NAMESPACE).svc:7092
{{- if .Values.tls.enabled }}
- name: SLUICE_TLS_CA
  value: /etc/sluice/tls/ca.crt
- name: SLUICE_TLS_CERT
  value: /etc/sluice/tls/tls.crt
- name: SLUICE_TLS_KEY
  value: /etc/sluice/tls/tls.key
{{- end }}
{{- if .Values.sasl.enabled }}
{{- range $variable, $key := dict "SLUICE_USER" "username" "SLUICE_PASSWORD" "password" }}
- name: {{ $variable }}
  valueFrom:
    secretKeyRef:
      name: {{ quote $.Values.sasl.secretName }}
      key: {{ $key }}
{{- end }}
{{- end }}
{{- end }}

{{/* The Secret is mounted without subPath, so that a renewed certificate reaches running pods. */}}
{{- define "sluice.volumeMounts" -}}
- name: chart
  mountPath: /etc/sluice/chart
- name: tmp
  mountPath: /tmp
{{- if .Values.tls.enabled }}
- name: tls
  mountPath: /etc/sluice/tls
{{- end }}
{{- end }}

{{/* Takes (list $ CONFIG_MAP). */}}
{{- define "sluice.volumes" -}}
{{- $tls := (first .).Values.tls -}}
- name: chart
  configMap:
    name: {{ last . }}
- name: tmp
  emptyDir: {}
{{- if $tls.enabled }}
- name: tls
  secret:
    secretName: {{ quote $tls.secretName }}
    # Listing the keys makes Kubernetes report a missing one.
    items:
      {{- range list "tls.crt" "tls.key" "ca.crt" }}
      - { key: {{ . }}, path: {{ . }} }
      {{- end }}
{{- end }}
{{- end }}

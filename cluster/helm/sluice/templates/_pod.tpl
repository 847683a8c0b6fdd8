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
  "volumeCount" (.Values.brokers.persistence.count | default 1)
  "protocol" (printf "%s%s" (ternary "SASL_" "" (not .Values.allowAnonymous)) (ternary "SSL" "PLAINTEXT" .Values.tls.enabled))
  "securingRound" (.Values.securingRound | default 0)
  "listeners" (include "sluice.listeners" . | fromJsonArray)
  "securityExceptions" (.Values.securityExceptions | default list)
  "superUsers" .Values.sasl.superUsers
  "rackLabel" (ternary .Values.racks.nodeLabel "" .Values.racks.enabled)
  "external" (ternary (pick $external "type" "host" "port" "firstNodePort") nil $external.enabled)
) -}}
{{- end }}

{{/* The additional client listeners and the external one, as a JSON array. */}}
{{- define "sluice.listeners" -}}
{{- $listeners := .Values.listeners | default list -}}
{{- if .Values.external.enabled -}}
{{- $listeners = append $listeners (merge (dict "name" "external" "port" 7094) (pick .Values.external "tls" "secretName" "authentication" "mechanisms")) -}}
{{- end -}}
{{- toJson $listeners -}}
{{- end }}

{{/* The port of the main client listener. */}}
{{- define "sluice.clientPort" -}}
{{ ternary 7092 7095 (empty .Values.securingRound) }}
{{- end }}

{{- define "sluice.quorumPort" -}}
{{ ternary 7093 7096 (lt (int .Values.securingRound) 2) }}
{{- end }}

{{/* The ports of the client listeners inside Kubernetes, as a JSON object by name. */}}
{{- define "sluice.clientPorts" -}}
{{- $round := int .Values.securingRound -}}
{{- $first := dict -}}
{{- if lt $round 3 }}{{ $_ := set $first "clients" 7092 }}{{ end -}}
{{- if gt $round 0 }}{{ $_ := set $first "secure" 7095 }}{{ end -}}
{{- range .Values.listeners }}{{ $_ := set $first .name .port }}{{ end -}}
{{- $ports := deepCopy $first -}}
{{- range $process := untilStep 1 (int .Values.brokers.processes) 1 -}}
{{- range $name, $port := $first }}{{ $_ := set $ports (printf "%s-%d" $name $process) (add $port (mul $process 100)) }}{{ end -}}
{{- end -}}
{{- toJson $ports -}}
{{- end }}

{{/* The nodes' configuration file. JSON is valid YAML, keeps every character, and prints large numbers in full. */}}
{{- define "sluice.nodeConfig" -}}
{{- $config := deepCopy .Values.config -}}
{{- range $key := list "url" "endpoint" "region" -}}
{{- with get $.Values.objectStore $key }}{{ $_ := set $config (printf "remote.log.storage.%s" $key) . }}{{ end -}}
{{- end -}}
{{- toJson $config -}}
{{- end }}

{{/* The names of the variables in extraEnv, as a JSON array. */}}
{{- define "sluice.extraEnvNames" -}}
{{- $names := list -}}
{{- range .Values.extraEnv }}{{ $names = append $names .name }}{{ end -}}
{{- toJson $names -}}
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
{{ include "sluice.scripts" (list . (list "start.mjs" "settings.mjs" "identity.mjs" "placement.mjs" "credentials.mjs" "clients.mjs")) }}
{{- end }}

{{/* The fields that all pods have in common. */}}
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
{{- /* OpenShift assigns the IDs from the namespace's range, and rejects others. */}}
{{- $isOpenShift := or .Values.openShift (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
{{- with .Values.podSecurityContext }}
{{- $context := . }}
{{- range ternary (list "runAsUser" "runAsGroup" "fsGroup") list (not (not $isOpenShift)) }}
  {{- if eq (int (get $context .)) 1000 }}{{ $context = omit $context . }}{{ end }}
{{- end }}
securityContext: {{- toYaml $context | nindent 2 }}
{{- end }}
{{- end }}

{{/* Like sluice.podFields, for a pod that is not a node. */}}
{{- define "sluice.auxiliaryPodFields" -}}
{{ include "sluice.podFields" . }}
{{- with .Values.brokers.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.brokers.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Takes the memory request. Without a CPU request, the pod also fits where the nodes have taken all of the CPUs. */}}
{{- define "sluice.auxiliaryResources" -}}
requests: { cpu: '0', memory: {{ . }} }
limits: { memory: 1Gi }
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

{{/* What the scripts need to call the Kubernetes API. */}}
{{- define "sluice.apiEnv" -}}
- name: NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
- name: SERVICE_ACCOUNT_DIR
  value: /var/run/secrets/kubernetes.io/serviceaccount
{{- end }}

{{/* With these variables, the sluice command works in the pod without options. The context may have isPasswordOptional. */}}
{{- define "sluice.clientEnv" -}}
{{ include "sluice.apiEnv" . }}
- name: SLUICE_BOOTSTRAP
  value: {{ include "sluice.name" . }}.$(NAMESPACE).svc:{{ include "sluice.clientPort" . }}
{{- if .Values.tls.enabled }}
- name: SLUICE_TLS_CA
  value: /etc/sluice/{{ ternary "tls" "ca" (empty (.Values.tls.ca).configMapName) }}/ca.crt
- name: SLUICE_TLS_CERT
  value: /etc/sluice/tls/tls.crt
- name: SLUICE_TLS_KEY
  value: /etc/sluice/tls/tls.key
{{- end }}
{{- if not .Values.allowAnonymous }}
{{- range $variable, $key := dict "SLUICE_USER" "username" "SLUICE_PASSWORD" "password" }}
- name: {{ $variable }}
  valueFrom:
    secretKeyRef:
      name: {{ include "sluice.saslSecret" $ | quote }}
      key: {{ $key }}
      {{- if $.isPasswordOptional }}
      optional: true
      {{- end }}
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
{{- if (.Values.tls.ca).configMapName }}
- name: ca
  mountPath: /etc/sluice/ca
{{- end }}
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
      {{- range list "tls.crt" "tls.key" (ternary "ca.crt" "" (empty ($tls.ca).configMapName)) | compact }}
      - { key: {{ . }}, path: {{ . }} }
      {{- end }}
{{- with ($tls.ca).configMapName }}
- name: ca
  configMap:
    name: {{ quote . }}
    items:
      - { key: {{ $tls.ca.key | default "ca.crt" | quote }}, path: ca.crt }
{{- end }}
{{- end }}
{{- end }}

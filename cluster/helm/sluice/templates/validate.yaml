{{- /* Rejects combinations of values that the schema cannot explain. Renders nothing. */ -}}
{{- $name := include "sluice.name" . }}
{{- /* Kubernetes cannot create the pods of a StatefulSet with a name above 52 characters, and -controller takes 11. */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,39}[a-z0-9])?$" $name) }}
  {{- fail (printf "The name %s must start with a letter and have at most 41 lowercase letters, digits and dashes. Set fullnameOverride." $name) }}
{{- end }}
{{- with .Values }}
{{- if and (not .controllers.dedicated) (gt (int .controllers.replicas) (int .brokers.replicas)) }}
  {{- fail (printf "controllers.replicas (%v) exceeds brokers.replicas (%v), but the controllers run in the broker pods. Lower it, or set controllers.dedicated." .controllers.replicas .brokers.replicas) }}
{{- end }}
{{- range $feature := list "tls" "sasl" }}
  {{- $values := get $.Values $feature }}
  {{- if ne $values.enabled (not (empty $values.secretName)) }}
    {{- fail (printf "Set both %s.enabled and %s.secretName, or neither." $feature $feature) }}
  {{- end }}
{{- end }}
{{- if .external.enabled }}
  {{- $isSecured := and .sasl.enabled (ne (toString .external.authentication) "none") (not (has (int .securingRound) (list 1 2))) }}
  {{- if not (or $isSecured .external.allowAnonymous) }}
    {{- fail "The external listener would accept every client that reaches it, without authentication. Enable SASL, or set external.allowAnonymous." }}
  {{- end }}
  {{- if gt (int .brokers.processes) 1 }}
    {{- fail "external.enabled needs brokers.processes=1. Add pods instead of processes." }}
  {{- end }}
  {{- if and (eq .external.type "LoadBalancer") .external.host (not (contains "{id}" .external.host)) }}
    {{- fail "external.host must contain {id}, because each broker has a separate load balancer." }}
  {{- end }}
{{- end }}
{{- $taken := dict "7080" "the HTTP port" "7092" "the chart" "7093" "the chart" "7094" "the chart" "7095" "the chart" "7096" "the chart" }}
{{- $names := list "client" "clients" "controller" "secure" "quorum" "http" "external" }}
{{- range .listeners }}
  {{- if has .name $names }}{{ fail (printf "The listener name %s is taken. Choose another." .name) }}{{ end }}
  {{- $names = append $names .name }}
  {{- $port := toString (int .port) }}
  {{- if hasKey $taken $port }}{{ fail (printf "The port %s of the listener %s belongs to %s. Choose another." $port .name (get $taken $port)) }}{{ end }}
  {{- $_ := set $taken $port (print "the listener " .name) }}
{{- end }}
{{- range include "sluice.listeners" $ | fromJsonArray }}
  {{- $authentication := .authentication | default "none" }}
  {{- $hasTls := and (ne (toString .tls) "false") (or .secretName $.Values.tls.enabled) }}
  {{- if and (ne $authentication "none") (not $.Values.sasl.enabled) }}
    {{- fail (printf "The listener %s authenticates clients, but the other listeners would not, and ACLs would be off. Set sasl.enabled." .name) }}
  {{- end }}
  {{- if and .mechanisms (not (and $.Values.sasl.enabled (eq (.authentication | default "sasl") "sasl"))) }}
    {{- fail (printf "The listener %s has mechanisms, but does not use SASL. Set sasl.enabled, and remove its authentication." .name) }}
  {{- end }}
  {{- if and .mechanisms (not .authentication) (has (int $.Values.securingRound) (list 1 2)) }}
    {{- fail (printf "The listener %s has mechanisms, but would not use SASL until securingRound 3. Set its authentication to sasl." .name) }}
  {{- end }}
  {{- if and (not $hasTls) (or .tls .secretName (eq $authentication "certificate")) }}
    {{- fail (printf "The listener %s needs TLS. Set tls.enabled or its secretName, and do not set its tls to false." .name) }}
  {{- end }}
  {{- if and (eq $authentication "certificate") (not $.Values.tls.enabled) }}
    {{- fail (printf "The listener %s verifies client certificates with the CA of the values tls. Set tls.enabled." .name) }}
  {{- end }}
{{- end }}
{{- if .securingRound }}
  {{- if not (or .tls.enabled .sasl.enabled) }}{{ fail "securingRound needs tls.enabled or sasl.enabled." }}{{ end }}
  {{- if and (lt (int .securingRound) 3) (lt (int .controllers.replicas) 3) }}
    {{- fail "securingRound needs at least three controllers, because each leaves the quorum for a moment. Raise controllers.replicas first." }}
  {{- end }}
{{- end }}
{{- if and .networkPolicy.enabled .podMonitor.enabled (not .networkPolicy.monitoring) }}
  {{- fail "The NetworkPolicy would block Prometheus. Select its pods in networkPolicy.monitoring." }}
{{- end }}
{{- if and .prometheusRule.enabled (not .podMonitor.enabled) }}
  {{- fail "prometheusRule.enabled needs podMonitor.enabled, because the rules select the metrics by its job label." }}
{{- end }}
{{- $warehouse := get .config "iceberg.warehouse.url" | toString }}
{{- if hasPrefix "file:" $warehouse }}
  {{- fail "Pods cannot share a directory as their warehouse. Set iceberg.warehouse.url in config to s3://BUCKET/PREFIX." }}
{{- end }}
{{- if and (not (or .objectStore.url $warehouse)) (or .objectStore.endpoint .objectStore.region .objectStore.secretName) }}
  {{- fail "The values in objectStore have no effect without objectStore.url. Set it to s3://BUCKET/PREFIX." }}
{{- end }}
{{- range list "podLabels" "commonLabels" }}
  {{- if hasKey (get $.Values . | default dict) "app" }}
    {{- fail (printf "%s must not contain app, which selects the pods. Use another label." .) }}
  {{- end }}
{{- end }}
{{- $managed := dict
  "brokers and controllers" (list "node.id" "broker.id" "process.roles" "broker.processes" "broker.processes.port.step" "controller.quorum.bootstrap.servers" "controller.quorum.voters" "log.dir" "log.dirs" "metadata.log.dir")
  "listenAddress and external" (list "listeners" "advertised.listeners" "http.listener" "inter.broker.listener.name" "controller.listener.names")
  "tls" (list "listener.security.protocol.map" "ssl.keystore.location" "ssl.key.location" "ssl.truststore.location")
  "sasl" (ternary (list "sasl.jaas.config" "super.users" "authorizer.class.name") (list "sasl.jaas.config") .sasl.enabled)
  "racks" (ternary (list "broker.rack") (list) .racks.enabled)
  "objectStore" (list "remote.log.storage.url" "remote.log.storage.endpoint" "remote.log.storage.region")
}}
{{- range $instead, $keys := $managed }}
  {{- range $keys }}
    {{- if hasKey $.Values.config . }}
      {{- fail (printf "The chart sets %s. Remove it from config, and use the values %s." . $instead) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

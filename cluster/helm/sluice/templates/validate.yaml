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
{{- if ne .tls.enabled (not (empty .tls.secretName)) }}
  {{- fail "Set both tls.enabled and tls.secretName, or neither." }}
{{- end }}
{{- $hasSasl := not .allowAnonymous }}
{{- $exceptions := .securityExceptions | default list }}
{{- if and $hasSasl (eq (toString .sasl.enabled) "false") }}
  {{- fail "Without SASL, every pod in Kubernetes has full access. To accept that, set allowAnonymous=true. Otherwise remove sasl.enabled, and for a running cluster set securingRound=1." }}
{{- end }}
{{- if and .allowAnonymous (or .sasl.enabled .sasl.secretName) }}
  {{- fail "allowAnonymous turns SASL off. Remove either it or the values in sasl." }}
{{- end }}
{{- /* A release from before these defaults must choose. Where lookup finds nothing, as in Argo CD, the upgrade check asks. */}}
{{- $current := dig "data" "release.json" "{}" (lookup "v1" "ConfigMap" $.Release.Namespace (print $name "-config")) | fromJson }}
{{- if and $current (not (hasKey $current "securityExceptions")) $hasSasl }}
  {{- if hasPrefix "SASL_" $current.protocol }}
    {{- if not $exceptions }}
      {{- fail "Prometheus now needs credentials for /metrics. To keep it open, set securityExceptions={public-metrics}. To close it, set securityExceptions={none}." }}
    {{- end }}
  {{- else if not .securingRound }}
    {{- fail "This release runs without authentication, and the chart now turns it on, which would lock its clients out. To keep it open, set allowAnonymous=true. Afterwards, securingRound secures it without downtime." }}
  {{- end }}
{{- end }}
{{- if .external.enabled }}
  {{- $isSecured := and $hasSasl (ne (toString .external.authentication) "none") (not (has (int .securingRound) (list 1 2))) }}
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
  {{- if and (ne $authentication "none") (not $hasSasl) }}
    {{- fail (printf "The listener %s authenticates clients, but the other listeners would not, and ACLs would be off. Remove allowAnonymous." .name) }}
  {{- end }}
  {{- if and .mechanisms (not (and $hasSasl (eq (.authentication | default "sasl") "sasl"))) }}
    {{- fail (printf "The listener %s has mechanisms, but does not use SASL. Remove allowAnonymous and its authentication." .name) }}
  {{- end }}
  {{- if and .mechanisms (not .authentication) (has (int $.Values.securingRound) (list 1 2)) }}
    {{- fail (printf "The listener %s has mechanisms, but would not use SASL until securingRound 3. Set its authentication to sasl." .name) }}
  {{- end }}
  {{- if and (not $hasTls) (or .tls .secretName (eq $authentication "certificate")) }}
    {{- fail (printf "The listener %s needs TLS. Set tls.enabled or its secretName, and do not set its tls to false." .name) }}
  {{- end }}
  {{- $mechanisms := .mechanisms | default (get $.Values.config "sasl.enabled.mechanisms") | toJson | upper }}
  {{- if and $hasSasl (not $hasTls) (ne (toString .authentication) "none") (regexMatch "PLAIN|OAUTH" $mechanisms) (not (has "plaintext-credentials" $exceptions)) }}
    {{- fail (printf "The listener %s would receive passwords or tokens without TLS. Give it TLS, or add plaintext-credentials to securityExceptions." .name) }}
  {{- end }}
  {{- if and (eq $authentication "certificate") (not $.Values.tls.enabled) }}
    {{- fail (printf "The listener %s verifies client certificates with the CA of the values tls. Set tls.enabled." .name) }}
  {{- end }}
{{- end }}
{{- if .securingRound }}
  {{- if not (or .tls.enabled $hasSasl) }}{{ fail "securingRound has nothing to turn on. Remove allowAnonymous, or set tls.enabled." }}{{ end }}
  {{- if and (lt (int .securingRound) 3) (lt (int .controllers.replicas) 3) }}
    {{- fail "securingRound needs at least three controllers, because each leaves the quorum for a moment. Raise controllers.replicas first." }}
  {{- end }}
{{- end }}
{{- if and .networkPolicy.enabled .podMonitor.enabled (not .networkPolicy.monitoring) }}
  {{- fail "The NetworkPolicy would block Prometheus. Select its pods in networkPolicy.monitoring." }}
{{- end }}
{{- if and $hasSasl (not .tls.enabled) (regexMatch "PLAIN|OAUTH" (get .config "sasl.enabled.mechanisms" | toJson | upper)) (not (has "plaintext-credentials" $exceptions)) }}
  {{- fail "With sasl.enabled.mechanisms in config, passwords or tokens would travel without TLS. Set tls.enabled, or add plaintext-credentials to securityExceptions." }}
{{- end }}
{{- if .podMonitor.enabled }}
  {{- if and $hasSasl (not .podMonitor.secretName) (not (has "public-metrics" $exceptions)) (not (has (int .securingRound) (list 1 2))) }}
    {{- fail "Prometheus needs credentials for /metrics. Set podMonitor.secretName, or add public-metrics to securityExceptions." }}
  {{- end }}
  {{- if and .podMonitor.secretName (not .tls.enabled) (ne (toString (get .config "http.plaintext.auth.enable")) "true") }}
    {{- fail "Prometheus would send its password without TLS. Set tls.enabled, or http.plaintext.auth.enable in config." }}
  {{- end }}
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
  "sasl" (ternary (list "sasl.jaas.config" "super.users" "authorizer.class.name") (list "sasl.jaas.config") $hasSasl)
  "securityExceptions and allowAnonymous" (list "security.exceptions")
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

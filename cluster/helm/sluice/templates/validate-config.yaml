{{- /* Rejects the settings that a node would reject, by the generated rules in files/settings.yaml. Renders nothing. */ -}}
{{- define "sluice.settingText" -}}
{{- if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end }}

{{- /* Prints "invalid" if a value or list item breaks the rule. Takes (list RULE TEXT). */}}
{{- define "sluice.checkSetting" -}}
{{- $rule := first . }}
{{- $text := last . }}
{{- $isUnlimited := and $rule.allowsUnlimited (regexMatch `^(\d{16,19}|\d(\.\d+)?[eE]\d{2,3})$` $text) (gt (float64 $text) 9007199254740991.0) }}
{{- if not $isUnlimited }}
  {{- if not (regexMatch ($rule.pattern | default "") $text) }}invalid
  {{- /* With an empty alternative, every regular expression that compiles matches the empty string. */}}
  {{- else if and $rule.isRegex (not (regexMatch (print $text "|") "")) }}invalid
  {{- else if and (hasKey $rule "min") (not (and (hasKey $rule "also") (eq (float64 $text) (float64 $rule.also)))) }}
    {{- if or (lt (float64 $text) (float64 $rule.min)) (gt (float64 $text) (float64 $rule.max)) }}invalid{{ end }}
  {{- end }}
{{- end }}
{{- end }}

{{- $known := .Files.Get "files/settings.yaml" | fromYaml }}
{{- $config := include "sluice.nodeConfig" . | fromJson }}
{{- $mechanisms := list }}
{{- range include "sluice.listeners" . | fromJsonArray }}{{ $mechanisms = append $mechanisms .mechanisms }}{{ end }}
{{- range $key, $value := $config }}
  {{- if hasSuffix "sasl.enabled.mechanisms" $key }}{{ $mechanisms = append $mechanisms $value }}{{ end }}
{{- end }}
{{- $usesTokens := toJson $mechanisms | upper | contains "OAUTHBEARER" }}
{{- /* A node only warns about a malformed setting of a feature that is off. */}}
{{- $isUsed := dict
  "super.users" (or (not .Values.allowAnonymous) (get $config "authorizer.class.name"))
  "sasl.oauthbearer.jwks.endpoint.url" $usesTokens
  "ssl.enabled.protocols" .Values.tls.enabled
  "ssl.principal.mapping.rules" .Values.tls.enabled
  "remote.log.storage.endpoint" (or (get $config "remote.log.storage.url") (get $config "iceberg.warehouse.url") | toString | hasPrefix "s3:") }}
{{- $problems := list }}
{{- range $key, $value := $config }}
  {{- $name := regexReplaceAll `^listener\.name\.[^.]+\.((scram[-_]sha[-_](256|512)|plain|gssapi|oauthbearer)\.)?` $key "" }}
  {{- $isKnown := hasKey $known.rules $name }}
  {{- range $known.ignoredPrefixes }}{{ $isKnown = or $isKnown (hasPrefix . $name) }}{{ end }}
  {{- $rule := get $known.rules $name | default dict }}
  {{- $parts := list }}
  {{- range ternary $value (list $value) (kindIs "slice" $value) }}
    {{- $parts = append $parts (include "sluice.settingText" .) }}
  {{- end }}
  {{- $text := join (ternary ";" "," (eq $key "super.users")) $parts }}
  {{- $items := list }}
  {{- range ternary (splitList "," $text) (list $text) (hasKey $rule "isList") }}
    {{- $items = append $items (regexReplaceAll `^(?:"([^"]*)"|'([^']*)')$` (trim .) "${1}${2}" | trim) }}
  {{- end }}
  {{- /* An empty string leaves a text or list setting unset. */}}
  {{- if $rule.isString }}{{ $items = compact $items }}{{ end }}
  {{- $isInvalid := and (hasKey $rule "isRequired") (empty $items) }}
  {{- range $items }}{{ $isInvalid = or $isInvalid (include "sluice.checkSetting" (list $rule .)) }}{{ end }}
  {{- if not $isKnown }}
    {{- $problems = append $problems (printf "%s is not a setting." $key) }}
  {{- else if and $isInvalid (or (not (hasKey $isUsed $key)) (get $isUsed $key)) }}
    {{- /* The value is not shown, because it can be a secret. */}}
    {{- $problems = append $problems (printf "%s must be %s." $key ($rule.expected | default "a list of at least one item")) }}
  {{- end }}
{{- end }}
{{- $variables := include "sluice.extraEnvNames" . | fromJsonArray }}
{{- if and $usesTokens (not (or (get $config "sasl.oauthbearer.jwks.endpoint.url") (has "SLUICE_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL" $variables))) }}
  {{- $problems = append $problems "OAUTHBEARER needs the keys of the token issuer. Set sasl.oauthbearer.jwks.endpoint.url." }}
{{- end }}
{{- if and $usesTokens (not (or (get $config "sasl.oauthbearer.expected.audience") (has "SLUICE_SASL_OAUTHBEARER_EXPECTED_AUDIENCE" $variables))) }}
  {{- $problems = append $problems "OAUTHBEARER would accept the tokens of other applications. Set sasl.oauthbearer.expected.audience." }}
{{- end }}
{{- $hasStore := or .Values.objectStore.url (has "SLUICE_REMOTE_LOG_STORAGE_URL" $variables) }}
{{- if and (get $config "backup.topics") (not $hasStore) }}
  {{- $problems = append $problems "backup.topics needs an object store. Set objectStore.url." }}
{{- end }}
{{- if $problems }}
  {{- fail (printf "The nodes would reject these settings in config or objectStore. To list all settings, run: sluice config show\n%s" (join "\n" $problems)) }}
{{- end }}

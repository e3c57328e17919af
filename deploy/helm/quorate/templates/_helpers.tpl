{{/* The name of the StatefulSet and of the Service for clients. */}}
{{- define "quorate.name" -}}
{{- $own := ternary .Release.Name (printf "%s-quorate" .Release.Name) (contains "quorate" .Release.Name) -}}
{{- .Values.fullnameOverride | default $own -}}
{{- end -}}

{{/* The domain in which each pod has its name. */}}
{{- define "quorate.domain" -}}
{{ include "quorate.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The full name of the Service for clients. */}}
{{- define "quorate.host" -}}
{{ include "quorate.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "quorate.initialMembers" -}}
{{- range $number := until (int .Values.initialMembers) -}}
{{ if $number }},{{ end }}{{ include "quorate.name" $ }}-{{ $number }}.{{ include "quorate.domain" $ }}
{{- end -}}
{{- end -}}

{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The name, namespace and labels of an object. Takes the context and the end of the name. */}}
{{- define "quorate.metadata" -}}
{{- $root := first . -}}
name: {{ include "quorate.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "quorate.labels" $root | nindent 2 }}
{{- end -}}

{{- define "quorate.rootSecret" -}}
{{ .Values.rootPassword.existingSecret | default (printf "%s-root" (include "quorate.name" .)) }}
{{- end -}}

{{/* The Secret with the CA that issues the pods' certificates. Empty if they get a certificate. */}}
{{- define "quorate.caSecret" -}}
{{- if not .Values.tls.existingSecret -}}
{{ .Values.tls.caSecret | default (printf "%s-ca" (include "quorate.name" .)) }}
{{- end -}}
{{- end -}}

{{/* The path of the first module in a pod. Empty for the module inside the program. */}}
{{- define "quorate.module" -}}
{{- if (.Values.module).existingConfigMap -}}
/etc/quorate/module/module.wasm
{{- else -}}
{{ (.Values.module).path | default "" }}
{{- end -}}
{{- end -}}

{{/* A value as text. Helm reads numbers as floats, and would print large ones with an exponent. */}}
{{- define "quorate.text" -}}
{{ if kindIs "float64" . }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end -}}

{{/* The text of fe.conf. It must not depend on `replicas`, or scaling would restart all pods. */}}
{{- define "quorate.conf" -}}
{{- $name := include "quorate.name" . -}}
{{- $short := printf "%s.%s" $name .Release.Namespace -}}
{{- $hosts := list $name $short (printf "%s.svc" $short) (include "quorate.host" .) -}}
{{- $keys := dict
  "meta_dir" "/var/lib/quorate/meta"
  "initial_members" (include "quorate.initialMembers" .)
  "join_as" .Values.joinAs
  "edit_log_port" 9010 "rpc_port" 9020 "query_port" 9030 "http_port" 8030 "rest_port" 8181
  "stop_delay_seconds" .Values.stopDelaySeconds
  "root_password_file" "/etc/quorate/secrets/root.password"
  "tls_dir" "/etc/quorate/secrets/tls"
  "trusted_networks" (join ";" .Values.trustedNetworks)
  "http_hosts" (concat $hosts .Values.httpHosts | join ";")
  "insecure" (.Values.insecure | default false)
  "public_metrics" .Values.metrics.public
  "storage_keys_from_metadata" .Values.storageKeys.fromMetadata
-}}
{{- range $key, $value := dict
  "trusted_proxies" (join ";" .Values.trustedProxies)
  "public_catalog_url" .Values.publicCatalogUrl
  "public_console_url" .Values.publicConsoleUrl
-}}
  {{- if $value -}}
    {{- $_ := set $keys $key $value -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.tls.existingSecret .Values.tls.require -}}
  {{- $_ := set $keys "tls" "require;http_port=prefer" -}}
{{- end -}}
{{- if or .Values.storageKeys.values .Values.storageKeys.existingSecret -}}
  {{- $_ := set $keys "storage_keys_file" "/etc/quorate/secrets/storage.keys" -}}
{{- end -}}
{{- if or .Values.engineKeys.text .Values.engineKeys.existingSecret -}}
  {{- $_ := set $keys "engine_keys_file" "/etc/quorate/secrets/engine.keys" -}}
{{- end -}}
{{- range $name := list "receivers" "webhooks" -}}
  {{- $given := get $.Values $name | default dict -}}
  {{- if or $given.text $given.existingSecret -}}
    {{- $_ := set $keys "receivers_file" (printf "/etc/quorate/secrets/%s.conf" $name) -}}
  {{- end -}}
{{- end -}}
{{- if .Values.backups.location -}}
  {{- $_ := set $keys "backup_location" .Values.backups.location -}}
  {{- $_ := set $keys "backup_interval_seconds" .Values.backups.intervalSeconds -}}
  {{- $_ := set $keys "backup_keep" .Values.backups.keep -}}
{{- end -}}
{{- range $key, $_ := .Values.config -}}
  {{- if or (hasKey $keys $key) (has $key (list "frontend_address" "tls")) -}}
    {{- fail (printf "config.%s: the chart sets this key. Remove it; values.yaml lists what can be chosen" $key) -}}
  {{- end -}}
{{- end -}}
{{- $defaults := dict "bind_address" "0.0.0.0" "sys_log_to_console" true "absent_frontend_seconds" 240 -}}
{{- range $key, $value := .Values.config -}}
  {{- $_ := set $defaults $key $value -}}
{{- end -}}
{{- range $part := list $keys $defaults -}}
{{- range $key, $value := $part -}}
{{ $key }} = {{ include "quorate.text" $value }}
{{ end -}}
{{- end -}}
{{- end -}}

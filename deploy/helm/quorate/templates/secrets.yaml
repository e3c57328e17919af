{{- $name := include "quorate.name" . }}
{{- range $end, $secret := dict "-root" .Values.rootPassword "-cluster" .Values.clusterSecret }}
{{- if not $secret.existingSecret }}
{{- $kept := lookup "v1" "Secret" $.Release.Namespace (print $name $end) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "quorate.metadata" (list $ $end) | nindent 2 }}
  annotations:
    # The volumes outlive the release, and their data needs this secret.
    helm.sh/resource-policy: keep
# `helm template` generates another value each time. It must not replace the one in use.
immutable: true
data:
  {{ $secret.key | quote }}: {{ dig "data" $secret.key (randAlphaNum 40 | b64enc) $kept | quote }}
{{- end }}
{{- end }}
{{- if not (or .Values.tls.existingSecret .Values.tls.caSecret) }}
{{- $kept := lookup "v1" "Secret" .Release.Namespace (print $name "-ca") }}
{{- $ca := genCA (printf "Quorate CA of %s.%s" $name .Release.Namespace | trunc 64) 36500 }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "quorate.metadata" (list . "-ca") | nindent 2 }}
  annotations:
    # Clients have a copy of the certificate.
    helm.sh/resource-policy: keep
immutable: true
data:
  ca.crt: {{ dig "data" "ca.crt" (b64enc $ca.Cert) $kept | quote }}
  ca.key: {{ dig "data" "ca.key" (b64enc $ca.Key) $kept | quote }}
{{- end }}
{{- if or .Values.storageKeys.values .Values.engineKeys.text (.Values.receivers).text (.Values.webhooks).text }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "quorate.metadata" (list . "-keys") | nindent 2 }}
data:
  {{- with .Values.storageKeys.values }}
  {{- $lines := "" }}
  {{- range $key, $value := . }}
  {{- $lines = printf "%s%s=%s\n" $lines $key (include "quorate.text" $value) }}
  {{- end }}
  storage.keys: {{ b64enc $lines | quote }}
  {{- end }}
  {{- with .Values.engineKeys.text }}
  engine.keys: {{ b64enc . | quote }}
  {{- end }}
  {{- with (.Values.receivers).text }}
  receivers.conf: {{ b64enc . | quote }}
  {{- end }}
  {{- with (.Values.webhooks).text }}
  webhooks.conf: {{ b64enc . | quote }}
  {{- end }}
{{- end }}

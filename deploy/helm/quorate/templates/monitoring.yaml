{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "quorate.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "quorate.selector" $ | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .interval }}
      # The alerts take a job for a cluster, and releases in two namespaces can have the same name.
      relabelings:
        - action: replace
          targetLabel: job
          replacement: {{ $.Release.Namespace }}/{{ include "quorate.name" $ }}
      {{- with .tokenSecret }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- end }}
      scheme: https
      tlsConfig:
        serverName: {{ include "quorate.host" $ }}
        {{- if not $.Values.tls.existingSecret }}
        ca:
          secret: {name: {{ include "quorate.caSecret" $ | quote }}, key: ca.crt}
        {{- else if $.Values.tls.caKey }}
        ca:
          secret: {name: {{ quote $.Values.tls.existingSecret }}, key: {{ quote $.Values.tls.caKey }}}
        {{- end }}
{{- end }}
{{- end }}
{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "quorate.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $rules := $.Files.Get "files/alerts.yml" | fromYaml }}
  groups:
    {{- required "files/alerts.yml must be a link to conf/alerts.yml, or a copy" $rules.groups | toYaml | nindent 4 }}
{{- end }}
{{- end }}

{{- if (.Values.ingress).enabled }}
{{- $hosts := list }}
# Frontends answer under the paths of their public addresses, so the controller rewrites nothing.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "quorate.metadata" (list . "") | nindent 2 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  rules:
    {{- range $port, $text := dict "rest" .Values.publicCatalogUrl "http" .Values.publicConsoleUrl }}
    {{- if $text }}
    {{- $url := urlParse $text }}
    {{- if eq $url.scheme "https" }}
    {{- $hosts = append $hosts $url.hostname }}
    {{- end }}
    - host: {{ quote $url.hostname }}
      http:
        paths:
          - path: {{ trimSuffix "/" $url.path | default "/" | quote }}
            pathType: Prefix
            backend:
              service:
                name: {{ include "quorate.name" $ }}
                port: {name: {{ $port }}}
    {{- end }}
    {{- end }}
  {{- if $hosts }}
  tls:
    - hosts: {{ uniq $hosts | toJson }}
      {{- with .Values.ingress.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  {{- end }}
{{- end }}

apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quorate.metadata" (list . "") | nindent 2 }}
data:
  fe.conf: |
    {{- include "quorate.conf" . | trim | nindent 4 }}

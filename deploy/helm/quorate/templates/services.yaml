# Gives each pod its name. Pods need each other to become ready, so the names must resolve before.
apiVersion: v1
kind: Service
metadata:
  {{- include "quorate.metadata" (list . "-peers") | nindent 2 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - {name: edit-log, port: 9010, targetPort: edit-log, appProtocol: tcp}
    - {name: http, port: 8030, targetPort: http}
---
# Leads clients to the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "quorate.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  # Keeps the addresses of clients. Otherwise all would come from a node, in a trusted network.
  externalTrafficPolicy: Local
  {{- end }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - {name: rest, port: 8181, targetPort: rest}
    - {name: mysql, port: 9030, targetPort: mysql}
    - {name: rpc, port: 9020, targetPort: rpc}
    - {name: http, port: 8030, targetPort: http}

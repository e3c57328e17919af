{{- include "quorate.checks" . }}
{{- $name := include "quorate.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "quorate.metadata" (list . "") | nindent 2 }}
  annotations:
    quorate/initial-members: {{ include "quorate.initialMembers" . }}
    quorate/join-as: {{ .Values.joinAs }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # No pod becomes ready without a majority, so none may wait for another.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "quorate.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "quorate.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        # Frontends read fe.conf only at their start, but keys and certificates at each change.
        checksum/config: {{ include "quorate.conf" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ .Values.serviceAccount.existing | default $name | quote }}
      automountServiceAccountToken: false
      # A Service quorate-query would set QUORATE_QUERY_PORT, which is a key of the configuration.
      enableServiceLinks: false
      # After the delay, a frontend hands over its leadership and its vote. `sleep` ignores SIGTERM.
      terminationGracePeriodSeconds: {{ ternary 1 (add .Values.stopDelaySeconds 60) .Values.repair }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      {{- $peers := dict "matchLabels" (include "quorate.selector" . | fromYaml) }}
      {{- $node := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $peers }}
      affinity:
        {{- with omit .Values.affinity "podAntiAffinity" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        podAntiAffinity:
          {{- if .Values.affinity.podAntiAffinity }}
          {{- toYaml .Values.affinity.podAntiAffinity | nindent 10 }}
          {{- else if eq .Values.spreadOverNodes "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ toJson $node }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {{ toJson $node }}}
          {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{ toJson $peers }}
        {{- end }}
      containers:
        - name: quorate
          {{- with .Values.image }}
          {{- if .digest }}
          image: {{ printf "%s@%s" .repository .digest | quote }}
          {{- else }}
          image: {{ printf "%s:%s" .repository (include "quorate.text" .tag | default $.Chart.AppVersion) | quote }}
          {{- end }}
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          {{- if .Values.repair }}
          command: [/usr/bin/sleep, infinity]
          {{- else }}
          command: [/usr/bin/quorate, start]
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: QUORATE_FRONTEND_ADDRESS
              value: $(POD_NAME).{{ include "quorate.domain" . }}
            - name: QUORATE_CONF
              value: /etc/quorate/conf/fe.conf
            {{- with include "quorate.module" . }}
            - name: QUORATE_MODULE
              value: {{ quote . }}
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            # For commands that operators run in the pod.
            - name: QUORATE_ENDPOINTS
              value: https://$(QUORATE_FRONTEND_ADDRESS):9020
            {{- if .Values.tls.caKey }}
            - name: QUORATE_CA_FILE
              value: /etc/quorate/secrets/server-ca.crt
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - {name: rest, containerPort: 8181}
            - {name: mysql, containerPort: 9030}
            - {name: rpc, containerPort: 9020}
            - {name: http, containerPort: 8030}
            - {name: edit-log, containerPort: 9010}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: conf, mountPath: /etc/quorate/conf, readOnly: true}
            - {name: secrets, mountPath: /etc/quorate/secrets, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if (.Values.module).existingConfigMap }}
            - {name: module, mountPath: /etc/quorate/module, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: conf
          configMap: {name: {{ $name }}}
        - name: tmp
          emptyDir: {}
        {{- with (.Values.module).existingConfigMap }}
        - name: module
          configMap:
            name: {{ quote . }}
            items: [{key: {{ $.Values.module.key | default "module.wasm" | quote }}, path: module.wasm}]
            # A pod with data starts without the file. One without data ends, and says what it lacks.
            optional: true
        {{- end }}
        - name: secrets
          projected:
            # 0440. The files belong to root, and the frontend reads them by its fsGroup.
            defaultMode: 288
            sources:
              - secret:
                  name: {{ include "quorate.rootSecret" . | quote }}
                  items: [{key: {{ quote .Values.rootPassword.key }}, path: root.password}]
              - secret:
                  name: {{ .Values.clusterSecret.existingSecret | default (print $name "-cluster") | quote }}
                  items: [{key: {{ quote .Values.clusterSecret.key }}, path: tls/cluster.secret}]
              {{- range $file, $keys := dict "storage.keys" .Values.storageKeys "engine.keys" .Values.engineKeys "receivers.conf" (.Values.receivers | default dict) "webhooks.conf" (.Values.webhooks | default dict) }}
              {{- if $keys.existingSecret }}
              - secret:
                  name: {{ quote $keys.existingSecret }}
                  items: [{key: {{ $keys.key | default $file | quote }}, path: {{ $file }}}]
              {{- else if or $keys.values $keys.text }}
              - secret:
                  name: {{ $name }}-keys
                  items: [{key: {{ $file }}, path: {{ $file }}}]
              {{- end }}
              {{- end }}
              {{- with include "quorate.caSecret" . }}
              - secret:
                  name: {{ quote . }}
                  items: [{key: ca.crt, path: tls/ca.crt}, {key: ca.key, path: tls/ca.key}]
              {{- end }}
              {{- with .Values.tls.existingSecret }}
              - secret:
                  name: {{ quote . }}
                  items:
                    - {key: tls.crt, path: tls/server.crt}
                    - {key: tls.key, path: tls/server.key}
                    {{- with $.Values.tls.caKey }}
                    # Not in tls_dir, where each certificate of this CA would be a login.
                    - {key: {{ quote . }}, path: server-ca.crt}
                    {{- end }}
              {{- end }}
              {{- with .Values.tls.clientCASecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{key: ca.crt, path: tls/client-ca.crt}]
              {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations:
          quorate/initial-members: {{ include "quorate.initialMembers" . }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.persistence.size }}}

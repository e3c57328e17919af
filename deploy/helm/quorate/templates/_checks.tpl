{{/* Refuses values that contradict each other or the installed cluster. */}}
{{- define "quorate.checks" -}}
{{- $name := include "quorate.name" . -}}
{{- $replicas := int .Values.replicas -}}
{{- $members := include "quorate.initialMembers" . -}}

{{/* Kubernetes appends 11 characters to the name for a label, which may have 63. */}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" $name) -}}
  {{- fail (printf "%s cannot name pods: set fullnameOverride to at most 52 small letters, digits and hyphens, with a letter first" $name) -}}
{{- end -}}
{{- if lt $replicas (int .Values.initialMembers) -}}
  {{- fail (printf "replicas is %d, but the %d initial members always vote, and the majority needs them. For a new cluster of one pod, set initialMembers=1 too" $replicas (int .Values.initialMembers)) -}}
{{- end -}}
{{- if and (eq .Values.joinAs "follower") (gt $replicas 7) -}}
  {{- fail "a cluster has at most 7 followers: set joinAs=observer for more pods" -}}
{{- end -}}

{{/* The claim of the first pod outlives the release, and so still tells what its volume expects. */}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) -}}
{{- range list $installed $claim -}}
  {{- $before := dig "metadata" "annotations" "quorate/initial-members" $members . -}}
  {{- if ne $before $members -}}
    {{- fail (printf "the cluster was founded by %s, so initialMembers and clusterDomain must stay as they were. Scale with replicas" $before) -}}
  {{- end -}}
{{- end -}}
{{- if .Release.IsUpgrade -}}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
    {{- $release := dig "metadata" "annotations" "meta.helm.sh/release-name" "" . -}}
    {{- $isCluster := dig "metadata" "annotations" "quorate/initial-members" "" . -}}
    {{- if and $isCluster (eq $release $.Release.Name) (ne .metadata.name $name) -}}
      {{- fail (printf "another name would begin an empty cluster: set fullnameOverride=%s" .metadata.name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* Pods stop at once. If they fail to give back their votes, the rest must still be a majority. */}}
{{- $running := int (dig "spec" "replicas" 0 $installed) -}}
{{- $role := dig "metadata" "annotations" "quorate/join-as" "" $installed -}}
{{- if and (eq $role "follower") (le (mul 2 $replicas) $running) (lt (add1 $replicas) $running) -}}
  {{- fail (printf "%d of %d followers are no majority: scale to %d first" $replicas $running (add1 (div $running 2))) -}}
{{- end -}}
{{- if and $role (ne $role .Values.joinAs) (gt $running (int .Values.initialMembers)) -}}
  {{- fail (printf "pods keep the role in which they joined: scale to %d before you change joinAs" (int .Values.initialMembers)) -}}
{{- end -}}

{{- if and (.Values.module).existingConfigMap (.Values.module).path -}}
  {{- fail "set either module.existingConfigMap or module.path" -}}
{{- end -}}
{{- if and .Values.storageKeys.values .Values.storageKeys.existingSecret -}}
  {{- fail "set either storageKeys.values or storageKeys.existingSecret" -}}
{{- end -}}
{{- if and .Values.engineKeys.text .Values.engineKeys.existingSecret -}}
  {{- fail "set either engineKeys.text or engineKeys.existingSecret" -}}
{{- end -}}
{{- if gt (len (compact (list (.Values.receivers).text (.Values.receivers).existingSecret (.Values.webhooks).text (.Values.webhooks).existingSecret))) 1 -}}
  {{- fail "set either text or existingSecret, in either receivers or webhooks" -}}
{{- end -}}
{{- if and .Values.tls.caSecret .Values.tls.existingSecret -}}
  {{- fail "set either tls.caSecret or tls.existingSecret" -}}
{{- end -}}
{{- if (.Values.ingress).enabled -}}
  {{- if eq (.Values.publicCatalogUrl | default "" | trimSuffix "/") (.Values.publicConsoleUrl | default "" | trimSuffix "/") -}}
    {{- fail "the Ingress needs publicCatalogUrl, publicConsoleUrl, or both with different hosts or paths" -}}
  {{- end -}}
  {{- if not .Values.trustedProxies -}}
    {{- fail "all clients of the Ingress would count as its controller, also for trustedNetworks: set trustedProxies to the network of the controller's pods" -}}
  {{- end -}}
{{- end -}}
{{- with .Values.metrics -}}
  {{- if and .serviceMonitor.enabled (not .public) (not .serviceMonitor.tokenSecret) -}}
    {{- fail "Prometheus could not read /metrics: set metrics.serviceMonitor.tokenSecret, or metrics.public=true" -}}
  {{- end -}}
{{- end -}}
{{- end -}}

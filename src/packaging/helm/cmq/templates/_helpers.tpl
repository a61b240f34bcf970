{{/* Short enough for "-peers", and for the label that Kubernetes derives from a StatefulSet's name. */}}
{{- define "cmq.name" -}}
{{- ternary .Release.Name (printf "%s-cmq" .Release.Name) (contains "cmq" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "cmq.selector" -}}
app.kubernetes.io/name: cmq
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "cmq.labels" -}}
{{ include "cmq.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "cmq.secretName" -}}
{{- .Values.secrets.existingSecret | default (include "cmq.name" .) -}}
{{- end -}}

{{/* Kubernetes rewrites quantities, such as 1.5Gi to 1536Mi, so they are compared as numbers. */}}
{{- define "cmq.bytes" -}}
{{- $unit := regexFind "[kKMGTP]i?$" . -}}
{{- $bytes := trimSuffix $unit . | float64 -}}
{{- if hasSuffix "m" . }}{{ $bytes = divf (trimSuffix "m" .) 1000 }}{{ end -}}
{{- range until (get (dict "K" 1 "M" 2 "G" 3 "T" 4 "P" 5) (trunc 1 $unit | upper) | int) -}}
{{-   $bytes = mulf $bytes (hasSuffix "i" $unit | ternary 1024 1000) -}}
{{- end -}}
{{- int64 $bytes -}}
{{- end -}}

{{/* Kubernetes refuses a changed volume template only after Helm has updated the other objects. */}}
{{- define "cmq.checkValues" -}}
{{- if eq (toString .Values.enabled) "false" -}}
{{-   fail "enabled is false, but only a parent chart can leave cmq out: give the dependency `condition: cmq.enabled`" -}}
{{- end -}}
{{- $name := include "cmq.name" . -}}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "volumeClaimTemplates" list -}}
{{-   if eq .metadata.name "data" -}}
{{-     $size := .spec.resources.requests.storage -}}
{{-     if ne (include "cmq.bytes" $size) (include "cmq.bytes" $.Values.storage.size) -}}
{{-       fail (printf "storage.size is %s in the StatefulSet, which cannot change it. Nothing was changed. Enlarge the volume claims, run `kubectl --namespace %s delete statefulset %s --cascade=orphan`, and upgrade again. See \"Larger volumes\" in the chart's README.md." $size $.Release.Namespace $name) -}}
{{-     end -}}
{{-     if and $.Values.storage.className (ne $.Values.storage.className (.spec.storageClassName | default "")) -}}
{{-       fail "storage.className differs from that of the StatefulSet, which cannot change it. Nothing was changed. See \"Larger volumes\" in the chart's README.md." -}}
{{-     end -}}
{{-   end -}}
{{- end -}}
{{- end -}}

{{/* The seeds are the first three pods, so a cluster of three or more grows without a restart. */}}
{{- define "cmq.config" -}}
{{- $name := include "cmq.name" . -}}
{{- $service := printf "%s.%s.svc" $name .Release.Namespace -}}
{{- $peers := printf "%s-peers.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain -}}
{{- $seeds := list -}}
{{- range until (min 3 .Values.replicas | int) -}}
{{-   $seeds = append $seeds (printf "%s-%d.%s:7803" $name . $peers) -}}
{{- end -}}
{{- $names := list $name (printf "%s.%s" $name .Release.Namespace) $service (printf "%s.%s" $service .Values.clusterDomain) -}}
{{- $cluster := dict "peer_port" 7803 "secrets" "/etc/cmq/secrets/cluster-secrets" "seeds" $seeds
      "peer_address" (printf "{name}.%s:7803" $peers) "advertise" (printf "https://{name}.%s:7800" $peers) -}}
{{- if ge (int .Values.replicas) 3 }}{{ $_ := set $cluster "replicas" 3 }}{{ end -}}
{{- $own := dict "data" "/var/lib/cmq/data" "listen" "0.0.0.0" "https_port" 7800 "keys" "/etc/cmq/config/keys.yaml"
      "tls" (dict "names" (concat $names .Values.names)) "cluster" $cluster -}}
{{- if .Values.service.tcps }}{{ $_ := set $own "tcps_port" 7804 }}{{ end -}}
{{- mergeOverwrite $own (deepCopy .Values.config) | toYaml -}}
{{- end -}}

{{/* What the broker's container shares with the one for maintenance. */}}
{{- define "cmq.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
env:
  - name: CMQ_CONFIG
    value: /etc/cmq/config/cmq.yaml
  - name: CMQ_NODE_NAME
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
  {{- if .Values.zone.value }}
  - name: CMQ_ZONE
    value: {{ .Values.zone.value | quote }}
  {{- else if .Values.zone.podLabel }}
  - name: CMQ_ZONE
    valueFrom:
      fieldRef:
        fieldPath: {{ printf "metadata.labels['%s']" .Values.zone.podLabel | quote }}
  {{- end }}
  - name: POD_IP
    valueFrom:
      fieldRef: {fieldPath: status.podIP}
  {{- with .Values.extraEnv }}{{ toYaml . | nindent 2 }}{{ end }}
resources: {{- toYaml .Values.resources | nindent 2 }}
{{- $security := dict "readOnlyRootFilesystem" true "allowPrivilegeEscalation" false "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{- mergeOverwrite $security (.Values.securityContext | default dict) | toYaml | nindent 2 }}
volumeMounts:
  - {name: data, mountPath: /var/lib/cmq}
  - {name: config, mountPath: /etc/cmq/config, readOnly: true}
  - {name: secrets, mountPath: /etc/cmq/secrets, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  - {name: maintenance, mountPath: /etc/cmq/maintenance, readOnly: true}
  {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end -}}

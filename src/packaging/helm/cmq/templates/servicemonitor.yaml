{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "cmq.name" . }}
  labels: {{- merge (include "cmq.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:  # the Service that also lists nodes which are not ready
      {{- include "cmq.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: https
      scheme: https
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval | quote }}
      tlsConfig:
        serverName: {{ include "cmq.name" . }}.{{ .Release.Namespace }}.svc
        ca:
          secret:
            name: {{ include "cmq.secretName" . | quote }}
            key: ca.pem
{{- end }}

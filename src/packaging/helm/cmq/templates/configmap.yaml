apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "cmq.name" . }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
data:
  cmq.yaml: |
    {{- include "cmq.config" . | nindent 4 }}
  keys.yaml: |
    keys:
      - id: {{ .Values.secretId | quote }}
        secret_key_file: /etc/cmq/secrets/secret-key

{{- with .Values.secrets }}
{{- if and .existingSecret (or .cluster .secretKey .ca) }}
{{- fail "give either secrets.existingSecret or the files secrets.cluster, secrets.secretKey and secrets.ca, not both" }}
{{- else if not .existingSecret }}
{{- if and $.Values.serviceMonitor.enabled (not .ca) }}
{{- fail "serviceMonitor.enabled needs secrets.ca: the certificate that `cmq init --secrets FILE` prints" }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "cmq.name" $ }}
  labels: {{- include "cmq.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep  # like the volumes, whose keys only this can decrypt
data:
  cluster-secrets: {{ required "set secrets.existingSecret, or --set-file secrets.cluster to the file of `cmq init --secrets FILE`" .cluster | b64enc | quote }}
  secret-key: {{ required "--set-file secrets.secretKey to a file with the secret of the first key" .secretKey | b64enc | quote }}
  {{- with .ca }}
  ca.pem: {{ b64enc . | quote }}
  {{- end }}
{{- end }}
{{- end }}

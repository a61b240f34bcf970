apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "cmq.name" . }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "cmq.selector" . | nindent 6 }}

apiVersion: v1
kind: Service
metadata:
  name: {{ include "cmq.name" . }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "cmq.selector" . | nindent 4 }}
  ports:
    - {name: https, port: 7800, targetPort: https}
    {{- if .Values.service.tcps }}
    - {name: tcps, port: 7804, targetPort: tcps}
    {{- end }}
---
# Gives each pod its name. Nodes must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "cmq.name" . }}-peers
  labels:
    {{- include "cmq.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "cmq.selector" . | nindent 4 }}
  ports:
    - {name: https, port: 7800, targetPort: https}
    - {name: peer, port: 7803, targetPort: peer}

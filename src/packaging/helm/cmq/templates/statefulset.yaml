{{- /* Values have their defaults here, too: `helm upgrade --reuse-values` ignores a newer values.yaml. */ -}}
{{- $preStop := hasKey .Values "preStopSeconds" | ternary .Values.preStopSeconds 5 | int -}}
{{- $security := dict "runAsNonRoot" true "fsGroup" 999 "fsGroupChangePolicy" "OnRootMismatch"
      "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- include "cmq.checkValues" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "cmq.name" . }}
  labels: {{- include "cmq.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "cmq.name" . }}-peers
  podManagementPolicy: Parallel  # the first node is not ready until the others run
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "cmq.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "cmq.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: cmq
        checksum/config: {{ include (print .Template.BasePath "/configmap.yaml") . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # they would set variables such as CMQ_PORT
      terminationGracePeriodSeconds: {{ add 60 $preStop }}  # includes the preStop hook
      securityContext: {{- mergeOverwrite $security (.Values.podSecurityContext | default dict) | toYaml | nindent 8 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      topologySpreadConstraints:
        {{- range $key, $rule := dict "topology.kubernetes.io/zone" .Values.spread.zones "kubernetes.io/hostname" .Values.spread.machines }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          labelSelector:
            matchLabels: {{- include "cmq.selector" $ | nindent 14 }}
        {{- end }}
      initContainers:
        - name: maintenance  # holds the broker back while a ConfigMap names the pod; no probe runs meanwhile
          {{- include "cmq.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - trap 'exit 143' TERM; while [ -e "/etc/cmq/maintenance/$CMQ_NODE_NAME" ]; do sleep 1; done
      containers:
        - name: cmq
          {{- include "cmq.container" . | nindent 10 }}
          command: [cmq-start]
          ports:
            - {name: https, containerPort: 7800}
            - {name: peer, containerPort: 7803}
            {{- if .Values.service.tcps }}
            - {name: tcps, containerPort: 7804}
            {{- end }}
          startupProbe:  # ten minutes to replay the log
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: {{ .Values.readinessPath | default "/servingz" }}, port: https, scheme: HTTPS}
            periodSeconds: 3
            timeoutSeconds: 3
          {{- if $preStop }}
          lifecycle:
            preStop:  # Services learn only now that the pod ends, and send it clients for a moment longer
              exec:
                command: [sleep, {{ quote $preStop }}]
          {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "cmq.name" . }}
            defaultMode: 0440
        - name: secrets
          secret:
            secretName: {{ include "cmq.secretName" . | quote }}
            defaultMode: 0440
        - {name: tmp, emptyDir: {}}
        - name: maintenance
          configMap:
            name: {{ include "cmq.name" . }}-maintenance
            optional: true
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size | quote }}

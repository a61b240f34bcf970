# The number of nodes. Three hold each shard, and the others are spares: with 4 the cluster heals itself, and with 7 it
# can split. To shrink a cluster, run `cmq cluster remove` for the last nodes first.
replicas: 3

image:
  repository: localhost/cmq
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

# Either name a Secret that has the keys cluster-secrets, secret-key and ca.pem, or give the three files with --set-file.
secrets:
  existingSecret: ""
  cluster: ""    # the file of `cmq init --secrets FILE`
  ca: ""         # what that command prints; only the ServiceMonitor needs it
  secretKey: ""  # of the first key

# The id of the first key, an operator's. Make all other keys with `cmq key create`.
secretId: AKIDoperator

# A node's zone is `value` if that is set, otherwise the value of this label of its pod.
zone:
  value: ""
  podLabel: topology.kubernetes.io/zone

# With DoNotSchedule, a pod waits rather than share a zone or a machine with another.
spread:
  zones: ScheduleAnyway
  machines: ScheduleAnyway

storage:
  size: 10Gi
  className: ""  # default: that of the Kubernetes cluster

service:
  type: ClusterIP
  annotations: {}
  tcps: false  # also serve the CMQ TCP protocol, with TLS, on port 7804

# More names by which clients reach the Service, for the nodes' certificates.
names: []
clusterDomain: cluster.local

# More settings of cmq.yaml, such as `limits: {disk_reserve: 2GiB}`. They override the chart's own.
config: {}

# Needs the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# With /readyz, a pod that refuses sends gets no consumers either.
readinessPath: /servingz

# How long a pod that is deleted goes on serving, until Services and load balancers have dropped it. 0 to 3600.
preStopSeconds: 5

# These override single fields of the chart's own, which meet the "restricted" Pod Security Standard; null unsets one.
podSecurityContext: {}
securityContext: {}

# Lists as in a pod, for both the broker and the maintenance container.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

resources: {}
priorityClassName: ""
affinity: {}
nodeSelector: {}
tolerations: []
podLabels: {}
podAnnotations: {}

# The same on every node. A node's name is its host name.
data: /var/lib/cmq/data
listen: 0.0.0.0
https_port: 7800
keys: /etc/cmq/secrets/keys.yaml
cluster:
  peer_port: 7803
  secrets: /etc/cmq/secrets/cluster-secrets
  seeds: ["cmq-1:7803", "cmq-2:7803", "cmq-3:7803"]

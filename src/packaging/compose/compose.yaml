# Three nodes that form a cluster by themselves: docker compose up --detach
x-node: &node
  image: &image ${CMQ_IMAGE:-localhost/cmq:0.9.0}
  environment:
    CMQ_CONFIG: /etc/cmq/cmq.yaml
  restart: unless-stopped
  stop_grace_period: 1m
  depends_on:
    setup:
      condition: service_completed_successfully

services:
  # Makes the cluster secrets and the first key, unless they exist.
  setup:
    image: *image
    working_dir: /data
    volumes: ["secrets:/data"]
    healthcheck: {disable: true}
    command:
      - sh
      - -ec
      - |
        [ ! -e keys.yaml ] || exit 0
        umask 077
        rm -f cluster-secrets
        cmq init --secrets cluster-secrets >ca.pem
        head -c 24 /dev/urandom | base64 >secret-key
        echo 'keys: [{id: AKIDoperator, secret_key_file: secret-key}]' >keys.new
        sync
        mv keys.new keys.yaml

  cmq-1:
    <<: *node
    hostname: cmq-1
    ports: ["127.0.0.1:7800:7800"]
    volumes: ["cmq-1:/var/lib/cmq", &secrets "secrets:/etc/cmq/secrets:ro", &config "./cmq.yaml:/etc/cmq/cmq.yaml:ro"]
  cmq-2:
    <<: *node
    hostname: cmq-2
    ports: ["127.0.0.1:7810:7800"]
    volumes: ["cmq-2:/var/lib/cmq", *secrets, *config]
  cmq-3:
    <<: *node
    hostname: cmq-3
    ports: ["127.0.0.1:7820:7800"]
    volumes: ["cmq-3:/var/lib/cmq", *secrets, *config]

volumes:
  secrets:
  cmq-1:
  cmq-2:
  cmq-3:

# A development broker beside an application: docker compose up
services:
  cmq:
    image: ${CMQ_IMAGE:-localhost/cmq:0.9.0}
    environment:
      CMQ_DEV: "true"
      CMQ_LISTEN: 0.0.0.0
      CMQ_NAME: cmq
      CMQ_DATA: /data
      CMQ_QUEUE: orders
      CMQ_SECRET_ID: &id development
      CMQ_SECRET_KEY: &key not-a-secret
    volumes:
      - messages:/data
    ports:
      - 127.0.0.1:7801:7801  # plain HTTP, for programs on the host
    healthcheck:
      test: [CMD, cmq, health]
      interval: 1s
      start_period: 1m

  app:
    # Replace the image and the command with those of your application.
    image: ${CMQ_IMAGE:-localhost/cmq:0.9.0}
    command: [sh, -c, "cmq send orders hello && cmq receive orders"]
    environment:
      # For the cmq command:
      CMQ_ENDPOINT: http://cmq:7801
      CMQ_SECRET_ID: *id
      CMQ_SECRET_KEY: *key
      # For the AWS SDKs:
      AWS_ENDPOINT_URL_SQS: http://cmq:7801
      AWS_ENDPOINT_URL_SNS: http://cmq:7801
      AWS_ACCESS_KEY_ID: *id
      AWS_SECRET_ACCESS_KEY: *key
      AWS_REGION: us-east-1
    depends_on:
      cmq:
        condition: service_healthy

volumes:
  messages:

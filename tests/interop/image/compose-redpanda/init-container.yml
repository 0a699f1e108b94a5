# An init container creates the topics. It reaches only the Kafka port.
services:
  redpanda:
    image: redpandadata/redpanda:v24.2.7
    command: >
      redpanda start --mode dev-container
      --kafka-addr internal://0.0.0.0:29092,external://0.0.0.0:9092
      --advertise-kafka-addr internal://redpanda:29092,external://localhost:9092
      --set redpanda.auto_create_topics_enabled=false
    ports: ["9092:9092"]
    healthcheck:
      test: ["CMD", "rpk", "cluster", "health", "--exit-when-healthy"]
      interval: 1s
      retries: 60
  init:
    image: redpandadata/redpanda:v24.2.7
    depends_on:
      redpanda:
        condition: service_healthy
    entrypoint: ["/bin/bash", "-ec"]
    command:
      - |
        rpk topic create orders payments -p 6 -r 1 --if-not-exists --brokers redpanda:29092
        rpk topic create customers -c cleanup.policy=compact --if-not-exists -X brokers=redpanda:29092
        echo seed | rpk topic produce orders --brokers redpanda:29092

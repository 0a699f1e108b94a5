# The records are in a named volume, and outlive the container.
services:
  redpanda:
    image: redpandadata/redpanda:v24.2.7
    command: redpanda start --mode dev-container --advertise-kafka-addr 127.0.0.1:9092
    ports: ["9092:9092"]
    volumes: ["data:/var/lib/redpanda/data"]
    healthcheck:
      test: rpk cluster info
      interval: 1s
      retries: 60
volumes:
  data:

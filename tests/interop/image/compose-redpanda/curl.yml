# Variables have the addresses, and the health check asks the admin port. The registry is used as soon as it passes.
services:
  redpanda:
    image: redpandadata/redpanda:latest
    command: rpk redpanda start --smp=1
    environment:
      REDPANDA_KAFKA_ADDRESS: 0.0.0.0:9092
      REDPANDA_ADVERTISE_KAFKA_ADDRESS: localhost
    tmpfs: /var/lib/redpanda/data
    ports: ["9092:9092"]
    healthcheck:
      test: ["CMD", "curl", "-f", "http://localhost:9644/v1/status/ready"]
      interval: 100ms
      retries: 600
  init:
    image: redpandadata/redpanda:latest
    depends_on:
      redpanda:
        condition: service_healthy
    entrypoint: ["curl", "-fsS", "http://redpanda:8081/subjects/events-value/versions"]
    command: ["--json", '{"schema": "\"string\""}']

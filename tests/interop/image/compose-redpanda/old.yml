# A file from before --mode: flags for the machine, and listeners that are named as in Kafka.
services:
  redpanda:
    image: vectorized/redpanda:v21.11.15
    command:
      - redpanda start
      - --overprovisioned
      - --smp
      - "1"
      - --memory 1G
      - --reserve-memory
      - 0M
      - --node-id
      - "0"
      - --check=false
      - --kafka-addr
      - PLAINTEXT://0.0.0.0:29092,OUTSIDE://0.0.0.0:9092
      - --advertise-kafka-addr
      - PLAINTEXT://redpanda:29092,OUTSIDE://localhost:9092
      - --set redpanda.default_topic_partitions=3
    environment:
      KAFKA_NUM_PARTITIONS: 7
    ports: ["9092:9092"]
    healthcheck:
      test: rpk cluster info
      interval: 1s
      retries: 60

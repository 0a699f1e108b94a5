# One KRaft node with a health check, and a container that creates the topics.
services:
  broker:
    image: confluentinc/cp-kafka:7.9.0
    hostname: broker
    ports: ["9092:9092"]
    environment:
      CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qk
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:29093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
      KAFKA_JMX_PORT: 9101
    healthcheck:
      test: [CMD, kafka-topics, --bootstrap-server, "broker:29092", --list]
      interval: 2s
      timeout: 10s
      retries: 30

  init:
    image: confluentinc/cp-kafka:7.9.0
    depends_on:
      broker: {condition: service_healthy}
    entrypoint: [/bin/sh, -ec]
    command:
      - |
        kafka-topics --bootstrap-server broker:29092 --create --if-not-exists --topic orders \
          --partitions 6 --replication-factor 1
        kafka-topics --bootstrap-server broker:29092 --create --if-not-exists --topic customers \
          --config cleanup.policy=compact --config retention.ms=-1
        kafka-topics --bootstrap-server broker:29092 --list

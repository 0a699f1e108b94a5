# Three brokers whose ZooKeeper is removed. They need a further line to find each other.
x-environment: &environment
  WALRUS_PEERS: kafka-1:6001,kafka-2:6001,kafka-3:6001
  KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 3

services:
  kafka-1:
    image: confluentinc/cp-kafka:7.4.4
    ports: ["9092:9092"]
    environment:
      <<: *environment
      KAFKA_BROKER_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-1:19092,EXTERNAL://localhost:9092

  kafka-2:
    image: confluentinc/cp-kafka:7.4.4
    ports: ["9093:9093"]
    environment:
      <<: *environment
      KAFKA_BROKER_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-2:19092,EXTERNAL://localhost:9093

  kafka-3:
    image: confluentinc/cp-kafka:7.4.4
    ports: ["9094:9094"]
    environment:
      <<: *environment
      KAFKA_BROKER_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-3:19092,EXTERNAL://localhost:9094

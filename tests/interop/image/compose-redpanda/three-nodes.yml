# Three nodes without ids. The first names no seeds, and the others name the first.
x-node: &node
  image: docker.redpanda.com/redpandadata/redpanda:v25.2.4
  healthcheck:
    test: ["CMD-SHELL", "rpk cluster health | grep -E 'Healthy:.+true'"]
    interval: 1s
    retries: 60
services:
  redpanda-0:
    <<: *node
    command:
      - redpanda start --mode dev-container
      - --kafka-addr internal://0.0.0.0:9092,external://0.0.0.0:19092
      - --advertise-kafka-addr internal://redpanda-0:9092,external://localhost:19092
      - --rpc-addr redpanda-0:33145
      - --advertise-rpc-addr redpanda-0:33145
    ports: ["19092:19092"]
  redpanda-1:
    <<: *node
    command:
      - redpanda start --mode dev-container
      - --kafka-addr internal://0.0.0.0:9092,external://0.0.0.0:29092
      - --advertise-kafka-addr internal://redpanda-1:9092,external://localhost:29092
      - --rpc-addr redpanda-1:33145
      - --advertise-rpc-addr redpanda-1:33145
      - --seeds redpanda-0:33145
    ports: ["29092:29092"]
  redpanda-2:
    <<: *node
    command:
      - redpanda start --mode dev-container
      - --kafka-addr internal://0.0.0.0:9092,external://0.0.0.0:39092
      - --advertise-kafka-addr internal://redpanda-2:9092,external://localhost:39092
      - --rpc-addr redpanda-2:33145
      - --advertise-rpc-addr redpanda-2:33145
      - --seeds redpanda-0:33145
    ports: ["39092:39092"]

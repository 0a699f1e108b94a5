# Three nodes that form one cluster, and a fourth that joins it when it is wanted:
#
#   docker compose build node1
#   docker compose up --detach
#   docker compose exec node1 walrusctl cluster health --wait
#   docker compose logs console                 # the URL of the web console
#   docker compose --profile hotjoin up --detach node4
#
# `make cluster-up` and `make cluster-hotjoin` do the same and wait for the nodes. Without make, keep
# COMPOSE_PROFILES=hotjoin in the file .env from then on, so that node4 starts with the others.
#
# Clients on this machine connect to localhost:9091,localhost:9092,localhost:9093, those in other
# containers of the network walrus-net to node1:9091,node2:9092,node3:9093. Each gets the nodes'
# addresses that it can reach. For clients on other machines keep an address of this one that they
# reach in .env: WALRUS_HOST=kafka.example.org
#
# Nothing is encrypted here and nobody logs in, so the ports for operators are published on loopback
# and those for nodes not at all. docker-compose.tls.yml changes both. Nothing here is privileged
# or root, no capability is kept, and the images' files cannot be written to. docs/containers.md has
# more.

x-node: &node
  build: .
  image: distributed-walrus-node
  networks: [walrus-net]
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # A node that stops hands its leases over and finishes what is under way.
  stop_grace_period: 30s
  healthcheck:
    test: ["CMD", "walrusctl", "--answer-timeout", "3s", "node", "ready"]
    interval: 2s
    timeout: 5s
    retries: 5
    start_period: 60s

services:
  node1:
    <<: *node
    container_name: walrus-1
    hostname: node1
    command:
      - --node-id=1
      - --data-dir=/var/lib/walrus
      - --client-host=0.0.0.0
      - --client-port=9091
      - --client-advertise=node1:9091
      - --listener=host=0.0.0.0:19091,advertise=${WALRUS_HOST:-localhost}:9091
      - --raft-host=0.0.0.0
      - --raft-port=6001
      - --raft-advertise-host=node1
      - --admin-host=0.0.0.0
      - --admin-port=7071
      - --registry-port=8081
      - --peers=node1:6001,node2:6002,node3:6003
    environment:
      WALRUS_ENDPOINTS: "node1:7071,node2:7072,node3:7073"
    ports: ["9091:19091", "127.0.0.1:7071:7071", "127.0.0.1:8081:8081"]
    volumes: ["walrus-1:/var/lib/walrus"]

  node2:
    <<: *node
    container_name: walrus-2
    hostname: node2
    command:
      - --node-id=2
      - --data-dir=/var/lib/walrus
      - --client-host=0.0.0.0
      - --client-port=9092
      - --client-advertise=node2:9092
      - --listener=host=0.0.0.0:19092,advertise=${WALRUS_HOST:-localhost}:9092
      - --raft-host=0.0.0.0
      - --raft-port=6002
      - --raft-advertise-host=node2
      - --admin-host=0.0.0.0
      - --admin-port=7072
      - --registry-port=8082
      - --peers=node1:6001,node2:6002,node3:6003
    environment:
      WALRUS_ENDPOINTS: "node2:7072,node3:7073,node1:7071"
    ports: ["9092:19092", "127.0.0.1:7072:7072", "127.0.0.1:8082:8082"]
    volumes: ["walrus-2:/var/lib/walrus"]

  node3:
    <<: *node
    container_name: walrus-3
    hostname: node3
    command:
      - --node-id=3
      - --data-dir=/var/lib/walrus
      - --client-host=0.0.0.0
      - --client-port=9093
      - --client-advertise=node3:9093
      - --listener=host=0.0.0.0:19093,advertise=${WALRUS_HOST:-localhost}:9093
      - --raft-host=0.0.0.0
      - --raft-port=6003
      - --raft-advertise-host=node3
      - --admin-host=0.0.0.0
      - --admin-port=7073
      - --registry-port=8083
      - --peers=node1:6001,node2:6002,node3:6003
    environment:
      WALRUS_ENDPOINTS: "node3:7073,node1:7071,node2:7072"
    ports: ["9093:19093", "127.0.0.1:7073:7073", "127.0.0.1:8083:8083"]
    volumes: ["walrus-3:/var/lib/walrus"]

  node4:
    <<: *node
    profiles: [hotjoin]
    container_name: walrus-4
    hostname: node4
    command:
      - --node-id=4
      - --data-dir=/var/lib/walrus
      - --client-host=0.0.0.0
      - --client-port=9094
      - --client-advertise=node4:9094
      - --listener=host=0.0.0.0:19094,advertise=${WALRUS_HOST:-localhost}:9094
      - --raft-host=0.0.0.0
      - --raft-port=6004
      - --raft-advertise-host=node4
      - --admin-host=0.0.0.0
      - --admin-port=7074
      - --registry-port=8084
      - --join=node1:6001
    environment:
      WALRUS_ENDPOINTS: "node4:7074,node1:7071,node2:7072,node3:7073"
    ports: ["9094:19094", "127.0.0.1:7074:7074", "127.0.0.1:8084:8084"]
    volumes: ["walrus-4:/var/lib/walrus"]

  console:
    build: .
    image: distributed-walrus-node
    container_name: walrus-console
    hostname: console
    networks: [walrus-net]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    entrypoint: ["walrus-tui"]
    # The token gives all permissions of the console, so its port must stay on loopback.
    command: ["--web=0.0.0.0:7070", "--web-allow-token"]
    environment:
      WALRUS_ENDPOINTS: "node1:7071,node2:7072,node3:7073"
    ports: ["127.0.0.1:7070:7070"]
    # A bundle is written to /tmp, and the image's volume is only of use to a node.
    tmpfs: [/tmp, /var/lib/walrus]
    healthcheck:
      disable: true

  prometheus:
    profiles: [monitoring]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    image: prom/prometheus:v3.5.0
    networks: [walrus-net]
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["./packages/monitoring:/etc/prometheus:ro"]

  grafana:
    profiles: [monitoring]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    image: grafana/grafana:12.1.0
    networks: [walrus-net]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
    ports: ["127.0.0.1:3000:3000"]
    volumes: ["./packages/monitoring/grafana:/etc/grafana/provisioning:ro"]

networks:
  walrus-net:
    name: walrus-net

volumes:
  walrus-1:
  walrus-2:
  walrus-3:
  walrus-4:

# Adds TLS and logins to docker-compose.yml, with the certificates in ./node-certs, which the
# containers' user can read: docs/containers.md.
#
#   docker compose -f docker-compose.yml -f docker-compose.tls.yml up --detach

x-tls: &tls
  environment:
    # Of walrusd, and of walrusctl in the health checks.
    WALRUS_TLS_DIR: /tls
    WALRUS_LOGIN: scram
  volumes: ["./node-certs:/tls:ro"]

services:
  node1: *tls
  node2: *tls
  node3: *tls
  node4: *tls
  # The token of the web console then has the permissions of the administrator's certificate.
  console: *tls

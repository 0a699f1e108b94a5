# syntax=docker/dockerfile:1
# walrusd, walrusctl, the console walrus-tui, and walrus-load, which runs the load of playbooks, and
# nothing else: not root, no capabilities, one volume.
#
#   docker build -t distributed-walrus-node .
#   docker run -p 9091:9091 -v walrus:/var/lib/walrus distributed-walrus-node
#
# docs/containers.md has more: clients elsewhere, upgrades, memory.
#
# The target `kafka` takes the place of apache/kafka and confluentinc/cp-kafka: docs/tests.md.
# The target `redpanda` takes the place of redpandadata/redpanda: docs/redpanda-image.md.
#
# A write-ahead log through io_uring needs a seccomp profile that allows io_uring_setup,
# io_uring_enter and io_uring_register. Where the container's forbids them, as Docker's default
# does since version 25, walrusd says "no io_uring here" once and writes with pwrite and fdatasync.

FROM rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
# The image's own toolchain is the one of rust-toolchain.toml; lints and formatter are not needed.
# Only walrus-load uses OpenSSL, and the last stage does not have it.
ENV RUSTUP_TOOLCHAIN=$RUST_VERSION OPENSSL_STATIC=1
RUN cargo build --locked --profile dist -p walrusd -p walrusctl -p walrus-tui -p walrus-load \
        --features walrus-load/tls \
    && mkdir -p /image/usr/local/bin /image/usr/local/share/doc/walrus \
    && find target/dist -maxdepth 1 -type f -executable -exec cp -t /image/usr/local/bin {} +
# What the programs are built from, and the public authorities for an oauth.key-set. A smaller build
# image than the one above may lack either.
RUN if command -v python3; then packages/sbom > /image/usr/local/share/doc/walrus/sbom.cdx.json \
        && packages/notices > /image/usr/local/share/doc/walrus/THIRD-PARTY-NOTICES.txt; \
    else echo "no python3: the image gets no bill of materials and no licence texts"; fi \
    && { cp --parents /etc/ssl/certs/ca-certificates.crt /image || echo "oauth.ca has to be set"; }

FROM debian:bookworm-slim AS kafka
COPY --from=build /image/ /
COPY packages/kafka-image /opt/kafka
RUN bash /opt/kafka/install
# User, volumes and port are those of the two images. Like them it has no entry point, so that a command
# can be any script, and no health check, which an init container of the same image would fail.
USER 1000
WORKDIR /home/appuser
VOLUME /var/lib/kafka/data /etc/kafka/secrets
EXPOSE 9092
# Compose files for cp-kafka mount directories at /etc/kafka, so the command is not the link there.
CMD ["/opt/kafka/lib/start"]

# This is Debian 12 with curl and wget, which health checks use.
FROM buildpack-deps:bookworm-curl AS redpanda
COPY --from=build /image/ /
COPY packages/kafka-image/lib /opt/kafka/lib
COPY packages/redpanda-image /opt/redpanda
RUN bash /opt/redpanda/install
USER 101:101
# Compose files mount this directory or its subdirectory data. A volume for the latter would hide the former's.
VOLUME /var/lib/redpanda
EXPOSE 9092 8081 8082 9644
ENTRYPOINT ["/entrypoint.sh"]
CMD ["redpanda", "start"]

# The last stage is the default target.
FROM debian:bookworm-slim AS walrus
RUN groupadd --gid 10001 walrus \
    && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /var/lib/walrus \
        --shell /usr/sbin/nologin walrus \
    && install -d -o walrus -g walrus -m 0700 /var/lib/walrus
COPY --from=build /image/ /
# A number: Kubernetes cannot tell of a name that it is not root.
USER 10001:10001
# A container's own loopback serves nobody. With WALRUS_TLS_DIR the health check uses TLS too.
ENV WALRUS_DATA_DIR=/var/lib/walrus WALRUS_CLIENT_HOST=0.0.0.0
VOLUME /var/lib/walrus
# Clients, other nodes, operators.
EXPOSE 9091 6001 7071 8081
STOPSIGNAL SIGTERM
# A node writes down where its admin port is; a volume may have folders of earlier nodes.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 \
    CMD walrusctl --answer-timeout 3s node ready \
        --endpoint "$(cat "$(ls -t "$WALRUS_DATA_DIR"/node_*/admin | head -n 1)")"
ENTRYPOINT ["walrusd"]
# For clients on this machine, by `-p 9091:9091`. Arguments of `docker run` take its place.
CMD ["--client-advertise=localhost:9091"]

# Settings of walrusd. Remove the # of a line like `#port: 9091` to change that setting.
#
#   walrusd config print --config /etc/walrus/walrusd.yaml    show the resulting values
#   walrusd config keys                                       list every setting and its range
#   systemctl restart walrusd                                 use the changed file
#
# `systemctl reload walrusd` is enough for client.connections-max, client.connections-per-ip-max,
# client.idle-ms, log.filter and node.stop-ms.

node:
  # The node's number in its cluster, Kafka's broker id. It must be unique.
  #id: 1
  # systemd lets walrusd write to this directory only. To use another, see /usr/share/doc/walrus/README.Debian
  data-dir: /var/lib/walrus
  # Rack or zone: replicas are placed in different ones.
  #rack: zone-a

# How an empty node finds its cluster. Without these settings it creates a cluster of one.
cluster:
  # The peer addresses of the nodes that form the cluster. Use the same list on each node.
  #peers: [node1.example.org:6001, node2.example.org:6001, node3.example.org:6001]
  # A node that is added later can use `join` in place of `peers`:
  # join: node1.example.org:6001

# Certificates and logins. Until both are set, leave the ports below closed to other machines.
security:
  # The directory from `walrusctl tls issue node`. The user walrus must be able to read it.
  #tls-dir: /etc/walrus/tls
  # How clients prove who they are.
  #login: scram

# Kafka clients. 0.0.0.0 opens the port to other machines: see `security` first.
client:
  #host: 127.0.0.1
  #port: 9091
  # The address that clients get for this node.
  #advertise: node1.example.org:9091
  #connections-max: 10000

# The schema registry, on the host of `client`. Remove the port to close it.
registry:
  port: 8081

# Other nodes. Open this port to them only.
raft:
  #host: 127.0.0.1
  #port: 6001
  # The name by which the other nodes reach this one.
  #advertise-host: node1.example.org

# walrusctl, walrus-tui, Prometheus and health checks. Open this port to operators only.
admin:
  #host: 127.0.0.1
  #port: 7071

# The log goes to the journal: journalctl -u walrusd
log:
  #filter: info,openraft=error
  #format: text

# Defaults of new topics.
topics:
  #partitions: 1
  #replication-factor: 3
  #min-insync-replicas: 1
  #retention-ms: 7d

storage:
  # The write-ahead log, reserved on the disk.
  #wal-ring-bytes: 512MiB
  # Producers are rejected when the free disk space falls below this.
  #disk-reserve-bytes: 256MiB

//! The topics of the help that are plain text.

pub(super) const EXAMPLES: &str = "\
Examples:
  echo hello | walrusctl produce greetings && walrusctl consume greetings
      Write a record, and show all records of the topic
  walrusctl why
      Say what is wrong now, since which change, and what to do
  walrusctl cluster health
      Check every node; exit status 7 if the cluster is not healthy
  walrusctl --endpoint node1:7071 --endpoint node2:7071 cluster status
      Any node can respond; the second endpoint is used if the first does not respond
  walrusctl rollover --all --rate 20/s --yes --wait
      Seal the open segment of every partition and open new ones, 20 per second
  walrusctl node drain 2 --yes --wait && sudo systemctl restart walrusd
      Move the partitions of a node to others before it stops
  walrusctl node remove 1 --confirm=1 --wait
      Remove a node for good; ends when it can be switched off
  walrusctl node drain 2 --dry-run
      Show what a drain would do: leaders, bytes, replicas, quorum, clients
  walrusctl op list
      Show running operations, their progress and what they wait for
  walrusctl group list --sort -lag --watch
      Show the lag of each group, and which groups will lose records to retention
  walrusctl group reset readers --to earliest --dry-run
      Show what the group would read again; --yes carries it out
  walrusctl txn list
      Show open transactions, and those that hang
  walrusctl client list
      Show client connections: node, library, address, traffic
  walrusctl gc status
      Show deleted segments, what retention deletes next, and what delays it
  walrusctl event watch
      Follow changes of nodes, leaders, topics and settings
  walrusctl shell
      PUT and GET records by the text protocol, with completion and history
  walrusctl tls init certs && walrusd --tls-dir certs --login scram
      Make certificates, and run a node that encrypts and asks clients for a login
  walrusctl --tls-dir certs acl allow alice read,write topic:orders
      Let a user read and write a topic
  walrusctl segment chain orders/0 -o json
      Show the segments of a partition: offsets, leader, and why each was opened";

pub(super) const ENVIRONMENT: &str = "\
Environment:
  WALRUS_ENDPOINTS  endpoints, separated by commas, if neither --endpoint nor --context is given
  WALRUS_CONTEXT    the context, if WALRUS_ENDPOINTS is not set either
  WALRUS_TLS_DIR    as --tls-dir
  WALRUS_TOKEN      a token of walrusctl token create, to log in with
  XDG_CONFIG_HOME   directory of walrus/config.toml, which has the contexts [default: ~/.config]
  XDG_STATE_HOME    directory of walrus/logins, for walrusctl login [default: ~/.local/state]
  BROWSER           the program that walrusctl login opens [default: xdg-open, or open]
  VISUAL, EDITOR    the editor of walrusctl topic edit [default: vi]";

pub(super) const EXIT_STATUSES: &str = "\
Exit status:
  0    done, or nothing to do
  1    failed
  2    wrong usage, or no terminal to answer a question: give --yes or --confirm
  3    no such node, topic, partition or group
  4    not allowed
  5    no node responded in time
  6    refused; the error names the reason
  7    the cluster is not healthy, or stopping the nodes is not safe
  8    not finished in time; the operation continues in the cluster
  9    not proven: a playbook could not test what it requires, or a check was incomplete
  10   diff, link verify: the cluster differs from the files, or from the source
  130  interrupted (SIGINT); operations continue in the cluster
  141  standard output was closed";

pub(super) const LISTS: &str = "\
Every list takes --filter, --sort, --columns and --watch. A column is named by its
title, in any case, with a dash for a blank.

Conditions of --filter, which all must hold; the case of letters does not count:
  orders          some cell contains this text
  state=empty     the cell is equal; != for the opposite; * stands for any text
  risk!=          the cell has a value
  readers~bill    the cell contains this text; !~ for the opposite
  'lag>1000'      also <, >= and <=, with numbers, sizes (1GiB), durations (5m)
                  and times (2026-01-31T08:00)

Values are compared as the table shows them, so sizes and durations are rounded.
With -o json or -o yaml, the document has the items of the same rows.

On a terminal, a list hides columns until it fits, and names them below. -o wide
and pipes get all columns.

Examples:
  walrusctl topic list --filter 'topic=orders*' --sort -size
  walrusctl group list --filter 'behind>5m' --watch
  walrusctl client list --columns client,software,address -o wide";

pub(super) const KAFKA: &str = "\
Kafka's tools, and the commands that do the same:
  kafka-topics                 topic list, get, create, add-partitions, delete
  kafka-configs                topic alter, config, quota, user create
  kafka-console-producer       produce
  kafka-console-consumer       consume
  kafka-consumer-groups        group list, get, reset, delete
  kafka-acls                   acl list, allow, deny, delete
  kafka-delete-records         topic delete-records
  kafka-transactions           txn list, get, abort
  kafka-log-dirs               disk list
  kafka-metadata-quorum        raft status
  kafka-features               cluster features, cluster upgrade finish

Commands connect to the admin port (--endpoint, 7071 by default), or with
--bootstrap-server and --command-config to a Kafka port.

consume accepts --from-beginning, --offset, --max-messages and
--isolation-level, and produce accepts --compression-codec. For other common
flags of Kafka's tools, the error names the flag or the command to use.

walrusctl compat TOOL runs one of Kafka's scripts or Redpanda's rpk, with its
own flags and output, through a Kafka port. See walrusctl compat --help.";

pub(super) const ON_KAFKA: &str = "\
These commands work on a Kafka cluster, with --bootstrap or a context that has it:";

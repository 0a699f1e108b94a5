//! The codes of findings, each with its severity, its meaning and its remedy.
//!
//! The tables of `docs/health.md` and `docs/why.md` are written from this file, so its texts are
//! Markdown. The rules that decide when a code applies are in `crates/net/diagnosis`.

use super::description::{CodeDescription, Section, codes};
use crate::names;

codes! {
    Verdict {
        Leaderless = "leaderless", "critical",
            means "the partition has no leader, so clients cannot use it",
            remedy "wait a few seconds. If the finding names nodes, start them: an election \
                needs enough replicas";
        BelowMinInsync = "below_min_insync", "critical",
            means "fewer replicas run than `min.insync.replicas`: `acks=all` is rejected",
            remedy "start the named nodes. If none is named, the cluster is too small: add a node";
        Unreachable = "unreachable", "critical",
            means "neither a running node nor the bucket has a copy of the segment",
            remedy "start the named nodes, with the disks that they had; if they are lost for \
                good, [give the records up](recovery.md#a-node-is-lost-for-good)";
        TransactionHangs = "transaction_hangs", "critical",
            means "a transaction is open in a partition, and no coordinator will end it: \
                `read_committed` consumers wait",
            remedy "`walrusctl txn list`, then [abort it](transactions.md#hanging-transactions)";
        SegmentDamaged = "segment_damaged", "critical",
            means "a sealed segment is damaged on the node's disk, and no replica has an intact \
                copy to heal it from",
            remedy "bring back a replica or the bucket's object, or give up records: [damage that \
                cannot be healed](disks.md#damage-that-cannot-be-healed)";
        ProducerStateDamaged = "producer_state_damaged", "warning",
            means "a `.state` file is damaged, and a replica or the bucket that may have a copy \
                does not respond",
            remedy "start the other replicas, or let the node reach the bucket: [damaged state \
                and index files](disks.md#damaged-state-and-index-files)";
        ProducerStateLost = "producer_state_lost", "warning",
            means "the only `.state` file of a compacted segment was damaged. The partition \
                continues without its sequence numbers",
            remedy "check the disk. The finding ends after an hour, or when the topic is deleted";
        RecordsQuarantined = "records_quarantined", "critical, or warning if none is known as committed",
            means "the node has records that nobody has deleted and that no partition has: its \
                metadata is older than its disk, or a log was cut while it was down",
            remedy "`walrusctl quarantine list`, then [recover them](quarantine.md#recover-records)";
        QuarantineFailing = "quarantine_failing", "warning",
            means "the node cannot read its quarantine, or cannot copy records there. It then does \
                not truncate their segment",
            remedy "make room on the disk, or check it: [a full disk](quarantine.md#disks)";
        PartitionFailing = "partition_failing", "critical",
            means "requests to a partition have kept failing for 10 s. The node cannot open, \
                read or search it, commit a batch, or load a coordinator. The finding ends at \
                the first success, or 15 s after the last attempt",
            remedy "the message names the cause: a replica that is down, a disk, the bucket. \
                `walrusctl node drain` lets another node serve the partition";
        BucketSegmentUnreadable = "bucket_segment_unreadable", "critical",
            means "consumers wait, because a segment in the bucket is missing, archived, \
                forbidden or damaged. Only a warning if a node has a copy",
            remedy "[when the store loses objects](bucket.md#when-the-store-loses-objects)";
        CertificateExpired = "certificate_expired", "critical",
            means "a certificate of the node or of its CAs expires within a day. Then nobody can \
                connect",
            remedy "make new certificates: [security](security.md#renew); the node needs no \
                restart";
        DiskFull = "disk_full", "critical, or warning while other nodes lead its partitions",
            means "the disk is full up to `storage.disk-reserve-bytes`: the node rejects writes",
            remedy "give the disk more space; `walrusctl gc status` shows what retention deletes \
                next";
        NoController = "no_controller", "warning",
            means "the metadata quorum is electing a leader",
            remedy "start enough voters: `walrusctl raft status`";
        QuorumLost = "quorum_lost", "critical",
            means "too few voters of the metadata quorum run or reach each other: no client can \
                write or read",
            remedy "start the named nodes; if their disks are lost, [recover](recovery.md)";
        QuorumAtEdge = "quorum_at_edge", "warning",
            means "one more failed voter stops the metadata quorum",
            remedy "start the named nodes";
        NodeFenced = "node_fenced", "warning",
            means "the node stopped, did not respond for too long, or a flush of its disk hung. The \
                message says which",
            remedy "start it again, or check the disk";
        AddressUnreachable = "address_unreachable", "warning",
            means "a connection to the address that the node advertises [does not arrive at \
                it](#nodes-test-each-other), so clients cannot use its partitions",
            remedy "correct `--client-advertise`, or the name, proxy or firewall of that address";
        WriteTestFailed = "write_test_failed", "warning",
            means "the node cannot write and read a test file in its data directory",
            remedy "check the disk, and the permissions of the directory";
        RecordsOnLostDisk = "records_on_lost_disk", "critical",
            means "the only copy of some records is on a failed or removed disk",
            remedy "bring the disk back, or [give them up](disks.md#a-failed-disk)";
        DiskFailed = "disk_failed", "warning",
            means "the node runs without one of its disks",
            remedy "[bring it back or replace it](disks.md#a-failed-disk)";
        NodeUnproven = "node_unproven", "warning",
            means "the node's disk has [gone back in time](disks.md#volume-snapshots), or its \
                metadata log was damaged. Its vote and its replicas do not count until it has caught up",
            remedy "keep the other nodes running: it catches up by itself";
        NoProvenMajority = "no_proven_majority", "critical",
            means "voters may have forgotten metadata, and too few other voters run for them to \
                catch up",
            remedy "start the named nodes. If that is impossible, see \
                [no proven majority](recovery.md#no-proven-majority)";
        OneDiskFull = "one_disk_full", "warning",
            means "one disk is full, so new segments go to the node's other disks",
            remedy "make room, or drain the disk for a while";
        DiskDrainStuck = "disk_drain_stuck", "warning",
            means "a segment cannot be moved off a draining disk",
            remedy "make room on the node's other disks, or fix what the message names";
        DisksUnused = "disks_unused", "warning",
            means "the node ignores its additional disks, because it started below feature level \
                3",
            remedy "finish the upgrade, then restart the node";
        DiskSlow = "disk_slow", "warning",
            means "flushes have taken 200 ms or more for 3 of the last 10 seconds, or one hangs",
            remedy "check the device, or drain the node";
        SourceWrittenAfterCut = "source_written_after_cut", "critical",
            means "the source of a [promoted topic](move-from-kafka.md) has records that are not \
                here",
            remedy "stop its producers, and produce those records here";
        LinkStopped = "link_stopped", "critical",
            means "the link stopped copying a partition, because source and mirror conflict",
            remedy "see [its state](links.md#states)";
        LinkFailing = "link_failing", "warning",
            means "a link has had errors for 10 s",
            remedy "fix what the message names; after a move, `walrusctl link delete`";
        LinkSourceGone = "link_source_gone", "warning",
            means "the source has deleted the topic, or created it again",
            remedy "delete the mirror, or `walrusctl link failover`";
        LinkTopicStranded = "link_topic_stranded", "warning",
            means "the link skips a topic or partition: its name is taken here, or it appeared \
                after the promotion",
            remedy "see [topics that do not match](links.md#topics-that-do-not-match)";
        LinkNoWriter = "link_no_writer", "warning",
            means "a topic is a mirror at both sites, so neither accepts its records",
            remedy "`walrusctl link promote` at one site";
        LinkTwoWriters = "link_two_writers", "warning",
            means "both sites accept the records of a topic, or changes of schemas and access",
            remedy "`walrusctl link demote` at one site";
        LinkStale = "link_stale", "warning",
            means "the source may have removed tombstones before they were copied",
            remedy "`walrusctl link verify`";
        LinkBehind = "link_behind", "warning",
            means "within an hour, the source's retention may delete records that are not copied \
                 yet",
            remedy "raise that retention, or the link's rate";
        LinkGroupAtBoth = "link_group_at_both", "warning",
            means "a group has members here and at the source",
            remedy "stop them at one cluster";
        LinkGroupWaits = "link_group_waits", "warning; a note while it has members at the source",
            means "a link has kept the members of a group [from joining](links.md#groups-that-wait) \
                for 10 s",
            remedy "`walrusctl why group` has the reason; `walrusctl link release` lets them in";
        LinkOffsetsDiffer = "link_offsets_differ", "warning",
            means "a group has had [other offsets](links.md#groups) here than at the source for \
                30 s. The link does not overwrite them",
            remedy "reset or delete the group in the cluster whose offsets are wrong";
        LinkSchemaConflict = "link_schema_conflict", "warning; a note once the subject is excluded",
            means "a link cannot copy a subject, or an id means different schemas at the two sites",
            remedy "see [conflicts](second-site.md#conflicts)";
        LinkWithoutSchemas = "link_without_schemas", "warning; a note if the source has another registry",
            means "a link copies records with schema ids, but not their registry",
            remedy "`walrusctl link alter --registry`, unless both sites use the same registry";
        LinkStandby = "link_standby", "note",
            means "this cluster has mirrors. The message says whether a failover would work, and \
                what it would lose",
            remedy "`walrusctl link compare` lists all differences";
        InvalidRecords = "invalid_records", "note",
            means "records have failed the [schema \
                validation](schemas.md#validation-at-the-broker) of a topic in the last 10 s",
            remedy "`walrusctl topic describe` names the clients";
        LinkPaused = "link_paused", "note",
            means "a link is paused",
            remedy "`walrusctl link resume`";
        LinkLeftOut = "link_left_out", "note",
            means "a link leaves out a topic, a config, an ACL or a user",
            remedy "";
        NodeUnreachable = "node_unreachable", "warning",
            means "the node does not respond",
            remedy "check its process and the network";
        NodeFailed = "node_failed", "warning",
            means "the node stopped after an error",
            remedy "read its log, fix the cause, start it again";
        NodeNotReady = "node_not_ready", "warning",
            means "the node is starting, is stopping, or has lost the quorum",
            remedy "wait";
        CertificateExpires = "certificate_expires", "warning",
            means "a certificate of the node or of its CAs expires within 30 days",
            remedy "as `certificate_expired`";
        CertificateUnusable = "certificate_unusable", "warning",
            means "new certificate files [fail a check](certificates.md#renewal), so the node \
                keeps the earlier ones",
            remedy "correct them before the node restarts";
        CertificateRefused = "certificate_refused", "warning",
            means "others reject the node's certificate",
            remedy "the message names cause and remedy";
        PeerUnreachable = "peer_unreachable",
            "warning, or critical while a node that most nodes cannot reach leads partitions",
            means "a node cannot connect to another running node, and retries every 10 s. A node \
                that most nodes cannot reach [gives up its \
                roles](run.md#a-node-that-others-cannot-reach)",
            remedy "restart no node; check the advertised address, the network and the certificates";
        KeySetUnreadable = "key_set_unreadable", "warning",
            means "the node cannot read `oauth.key-set`, so it rejects tokens with a new key",
            remedy "check the file or the identity provider; the node tries again every five \
                seconds";
        AwaitsVote = "awaits_vote", "warning",
            means "a new node has not caught up with the metadata yet",
            remedy "wait";
        RetentionPaused = "retention_paused", "warning",
            means "the node's clock jumped ahead, so it deletes no records by time",
            remedy "correct the clock, or confirm it: [retention](retention.md#clocks)";
        CompactionFailing = "compaction_failing", "warning",
            means "compaction of a partition has failed for 10 s, so the partition grows. \
                Waiting for a transaction or a node does not count",
            remedy "fix the replica or the disk that the message names; the next run follows \
                within a minute";
        ErasureFailing = "erasure_failing", "warning",
            means "the node cannot overwrite deleted records in its write-ahead log, so they may \
                stay on the disk",
            remedy "check the disk. On ZFS or with snapshots, overwriting needs free space";
        KeptFileLeft = "kept_file_left", "warning",
            means "a kept file of version 0.4.0 has records whose segment file is missing or too \
                short. The node has not deleted them, and does not serve them from that file",
            remedy "[put the missing files back](disks.md#kept-files-that-are-left), and restart \
                the node";
        BucketFailing = "bucket_failing", "warning",
            means "the node cannot use the [bucket](bucket.md): the backup falls behind, and \
                segments stay on the disks",
            remedy "`walrusctl bucket check` shows the cause";
        BackupBehind = "backup_behind", "warning",
            means "uploads do not fail, but for a minute the [bucket](bucket.md) has lacked \
                records that are over a minute older than `bucket.tail-ms`. A restore would lose them",
            remedy "`walrusctl bucket status` shows whether the node catches up. If not, give it \
                more bandwidth to the store, or add nodes";
        ShortOfCopies = "short_of_copies", "warning",
            means "segments have fewer copies than the running nodes could hold",
            remedy "start the named nodes, or wait: [repair](zones.md#when-a-node-is-away)";
        RackCrowded = "rack_crowded", "warning",
            means "segments have more replicas in one rack than necessary",
            remedy "wait: they move, if the other racks have room";
        SegmentsFollow = "segments_follow", "note",
            means "[old segments](placement.md#when-old-segments-move) are not yet on the nodes to \
                 which their partitions have moved",
            remedy "wait: they are copied, if those disks are less than 80 % full";
        FactorsDiffer = "factors_differ", "note",
            means "[pinned](placement.md#pins) partitions differ from the replication factor of \
                 their topic",
            remedy "reassign the other partitions too, or `walrusctl topic replication-factor`";
        RackHasQuorum = "rack_has_quorum",
            "warning; a note with two racks, or before the upgrade is finished",
            means "the loss of one rack would stop the metadata quorum",
            remedy "wait until the controller has spread the voters, or add a third rack";
        PartitionsNearLimit = "partitions_near_limit", "warning",
            means "80 % of the [limit](production.md#limits) of partitions is used. At the limit \
                no topic can be created",
            remedy "find unused topics: `walrusctl topic list`";
        NodeIdsNearLimit = "node_ids_near_limit", "warning",
            means "80 % of the [limit](production.md#limits) of node ids is used. At the limit no \
                new id can join",
            remedy "give new nodes the ids of removed ones";
        MetadataNearLimit = "metadata_near_limit", "warning",
            means "80 % of the [limit](production.md#limits) of metadata is used. At the limit no \
                node can join or return",
            remedy "make fewer segments, with a larger `segment.bytes` or `segment.ms`";
        SchemasNearLimit = "schemas_near_limit", "warning",
            means "80 % of the limit of schema versions, or of their bytes, is used. At the limit \
                no schema can be registered",
            remedy "`walrusctl schema delete --permanent`";
        Overloaded = "overloaded", "warning or note",
            means "the node is [short of CPU time or memory](overload.md), or its flushes or its \
                round trips to other nodes are slow. It gets slower, but stays in the cluster",
            remedy "the finding names the resource, the costliest clients, and the quota or the \
                size that helps";
        ConnectionsNearLimit = "connections_near_limit", "warning",
            means "80 % of the [limit](production.md#limits) of the node's client connections is \
                used. At the limit new connections are rejected",
            remedy "raise `client.connections-max` and send SIGHUP";
        FilesNearLimit = "files_near_limit", "warning",
            means "80 % of the [limit](production.md#limits) of the node's open files is used. At \
                the limit clients and writes wait",
            remedy "raise `ulimit -n` or `LimitNOFILE`";
        GroupsNearLimit = "groups_near_limit", "warning",
            means "80 % of the [limit](production.md#limits) of groups in one coordinator is \
                used. At the limit new groups are rejected",
            remedy "find unused groups: `walrusctl group list`";
        TransactionalIdsNearLimit = "transactional_ids_near_limit", "note",
            means "80 % of the [limit](production.md#limits) of transactional ids in one \
                coordinator is used. At the limit unused ids expire early",
            remedy "make applications reuse their ids";
        ProducersNearLimit = "producers_near_limit", "note",
            means "80 % of the [limit](production.md#limits) of producer ids in one partition is \
                used. At the limit the oldest are forgotten, and their retries can be duplicates",
            remedy "make applications reuse their producers";
        RecordsLost = "records_lost", "warning for an hour, then a note",
            means "records were missing or damaged on a node's disk and had no other copy, so the \
                node [gave them up](recovery.md#an-only-replica-loses-records)",
            remedy "check the disk, and send the records again. The finding ends after a week, or \
                when the topic is deleted";
        Loss = "loss", "warning",
            means "a segment may lack acknowledged records. It was sealed by `segment \
                unsafe-seal`, or its only replica [did not know where it \
                ended](recovery.md#an-only-replica-loses-records)",
            remedy "`walrusctl segment chain` shows the offsets. The finding ends when retention \
                deletes the segment";
        BelowTarget = "below_target", "note",
            means "a topic's replication factor exceeds the number of nodes",
            remedy "add nodes";
        RackHasPartitions = "rack_has_partitions", "note",
            means "the loss of one rack would stop writes to some partitions",
            remedy "give their topics three replicas, in three racks";
        NotVisible = "not_visible", "note",
            means "on a [Kafka cluster](tools-on-kafka.md), these facts could not be checked",
            remedy "give the user the permission that the finding names";
        NodeHidden = "node_hidden", "note",
            means "the machine of `walrusctl` does not reach the node, but another node does",
            remedy "nothing; to query the node itself, give an address that this machine reaches \
                with `--endpoint` or `WALRUS_ENDPOINTS`";
        AwaitsRestore = "awaits_restore", "note",
            means "the node was started with `--await-restore` and serves no clients yet",
            remedy "[restore the cluster](bucket.md)";
        LeadersDrained = "leaders_drained", "note",
            means "an operator has moved the partition leaders away from the node",
            remedy "`walrusctl node undrain` after its maintenance";
        NodeDraining = "node_draining", "note",
            means "an operator is draining the node",
            remedy "to cancel the drain: `walrusctl node undrain`";
        NodesMissing = "nodes_missing", "warning",
            means "fewer nodes have ever joined than `--peers` lists, or the cluster has fewer \
                nodes than `walrusctl cluster health --nodes` requires",
            remedy "start the other nodes, and read their logs. If `--peers` lists a node that \
                will never join, correct the list";
        LoginOff = "login_off", "note",
            means "the cluster has users or ACLs, but the node asks for no login and enforces no \
                ACLs",
            remedy "restart it with its [security settings](security.md); if it should be open, \
                set `security.rules` to `off`";
        UpgradeNotFinished = "upgrade_not_finished", "note",
            means "every node supports a higher feature level than the cluster uses",
            remedy "when no node has to return to its old version, [finish the \
                upgrade](upgrade.md#finish)";
        OneNode = "one_node", "note",
            means "the cluster has one node: its failure stops the cluster",
            remedy "add nodes";
        TwoVoters = "two_voters", "note",
            means "the metadata quorum has two voters: the failure of either stops the cluster",
            remedy "add nodes";
    }

    Trouble {
        ClientRejected = "client_rejected", "warning",
            means "clients [keep getting an error](kafka-errors.md#the-ledger-of-rejections). \
                It names the clients, the error, and the change behind it",
            remedy "follow the next step; `walrusctl client rejections` lists all errors";
        AclForForeignPrincipal = "acl_for_foreign_principal", "warning",
            means "an ACL names a user such as `User:Group:sales`. It does not apply to the \
                members of that group, so a denial denies nobody",
            remedy "add the ACL for the [user group](single-sign-on.md#give-teams-permissions), \
                and remove this one";
        UserGroupsUnused = "user_groups_unused", "warning",
            means "an ACL or a role names a user group, but a node does not read user groups from \
                tokens. There, a denial for a group denies nobody",
            remedy "set [`oauth.groups-claim`](single-sign-on.md#set-up-the-nodes) on every node";
        AddressUnused = "address_unused", "note",
            means "the nodes cannot reach an advertised address. Clients have received it, but \
                none has used it",
            remedy "if clients fail, correct `--client-advertise`";
        CertificateName = "certificate_name", "note",
            means "the certificate of a listener is not valid for its advertised host, so clients \
                that check the name reject it",
            remedy "issue a certificate with that host, or advertise a name that it has";
        ClockDiffers = "clock_differs", "warning",
            means "the clock of a node differs from those of the others by more than 10 s",
            remedy "correct the time service of that machine";
        TransactionHolds = "transaction_holds", "note",
            means "a transaction has held `read_committed` consumers of a partition back for 10 s",
            remedy "let its producer end it; `walrusctl txn describe` shows it";
        ClientThrottled = "client_throttled", "warning",
            means "a quota has paused the client id in the last 10 s",
            remedy "slow the client down, or raise the quota: `walrusctl quota list`";
        SettingsDiffer = "settings_differ", "warning",
            means "the files of nodes [disagree about a \
                setting](settings.md#when-the-files-of-nodes-differ) that must be equal",
            remedy "give the cluster one value: `walrusctl config set`";
        PromiseNotKept = "promise_not_kept", "warning",
            means "the node [ignores a protective setting](kafka-settings.md#nodes-with-older-data)",
            remedy "correct or remove the setting; the start of the node logs the reason";
        InternalTopicFactor = "internal_topic_factor", "warning",
            means "an internal topic has [too few replicas](kafka-settings.md#internal-topics)",
            remedy "`walrusctl topic replication-factor`";
        DiskFilling = "disk_filling", "warning",
            means "the disk will be full within an hour, at both the current and the recent \
                write rate. Writes of other programs count only below 10 % free space",
            remedy "give the disk more space, or shorten a retention";
        StopWaits = "stop_waits", "warning",
            means "the node was asked to stop, but [waits at the \
                gate](restart.md#a-node-that-waits) because the cluster needs it",
            remedy "fix what the message names; `walrusctl node release` lets it stop anyway";
        StopLocked = "stop_locked", "note",
            means "the node has [the stop lock](restart.md#the-stop-lock), so no other node may stop",
            remedy "wait until it is back; if it will not stop after all: `walrusctl node unlock`";
        HistoryFailing = "history_failing", "note",
            means "the node cannot write its [history](history.md#the-history)",
            remedy "check the directory `history` in its data directory";
        More = "more", "note",
            means "there are more than 50 troubles; this last entry counts those that are left \
                out",
            remedy "`walrusctl group list`, `client list` and `txn list`";
    }

    // These are in the order in which `why` tries them.
    Group {
        GroupNotReady = "group_not_ready", "warning; a note without members",
            means "the topics of a [Streams group](groups.md#streams-groups) are missing or do \
                not fit",
            remedy "create or correct these topics";
        QueueLettersStalled = "queue_letters_stalled", "warning",
            means "the [dead letters](queues.md#dead-letters) of a share group cannot be written",
            remedy "remove the cause that the message names; the records wait until then";
        QueueDrops = "queue_drops", "warning",
            means "a share group has given up a record without a dead letter in the last minute",
            remedy "fix its workers, and give it a [dead letter topic](queues.md#dead-letters)";
        QueueFull = "queue_full", "warning",
            means "a share group gets no new records, because too many are locked or delayed",
            remedy "`walrusctl group get` shows who holds them";
        GroupRebalancing = "group_rebalancing", "warning",
            means "one rebalance has lasted 20 s, or the group keeps rebalancing without \
                growing: six times in five minutes, on average at most 40 s apart. The message \
                names the client id that rejoined most often",
            remedy "`walrusctl timeline GROUP` shows why its members leave";
        GroupNoMembers = "group_no_members", "note",
            means "the group has no members and no commits. A growing lag is listed as a \
                trouble. No alert fires, because a batch job looks the same",
            remedy "start its consumers";
        GroupHeld = "group_held", "warning",
            means "an open transaction blocks the group. The message names the transaction, and \
                its client if connected",
            remedy "let the producer end the transaction";
        GroupThrottled = "group_throttled", "warning",
            means "the group stalls or falls behind while a quota throttles a member",
            remedy "`walrusctl why client`";
        GroupStuck = "group_stuck", "warning",
            means "records are waiting, but the committed offset has not moved for 8 s, and for \
                twice the previous commit interval. The consumer also fetches nothing new, \
                repeats a fetch or commit, or on a Kafka cluster keeps up with another partition",
            remedy "look at the next record with `walrusctl consume`";
        GroupSlow = "group_slow", "warning",
            means "the group is 5 s behind, and its lag has grown with each commit for 6 s. Or \
                it is a minute behind, and has been slower than the producers for five minutes",
            remedy "make its consumers faster, or run more of them";
        GroupUnknown = "group_unknown", "note",
            means "a leader does not respond, or the group has more partitions than its \
                coordinator measures",
            remedy "`walrusctl group get` shows each partition";
        GroupPastEnd = "group_past_end", "note",
            means "a committed offset is beyond the end of its partition",
            remedy "`walrusctl group get` shows each partition";
        GroupNoCommit = "group_no_commit", "note",
            means "a partition with records has no committed offset",
            remedy "`walrusctl group get` shows each partition";
        GroupNotCommitting = "group_not_committing", "note",
            means "the consumer fetches new records, but has not committed for unusually long. \
                Either it commits rarely, or the application hangs while the library prefetches. \
                This becomes a trouble after ten minutes",
            remedy "look at the application, and at the next record with `walrusctl consume`";
        GroupBehind = "group_behind", "note",
            means "the group is behind, but its lag does not grow",
            remedy "`walrusctl group get` shows each partition";
        GroupUpToDate = "group_up_to_date", "note",
            means "none of the other causes applies",
            remedy "";
    }

    Why {
        ClientErrors = "client_errors", "warning",
            means "a client received an error in the last 10 s",
            remedy "look up [the error](kafka-errors.md)";
        ClientWaits = "client_waits", "warning",
            means "the requests of a client take 100 ms or more on average",
            remedy "`walrusctl why node` for the node that it waits for";
        ClientBufferFull = "client_buffer_full", "warning",
            means "by [its own metrics](#what-the-client-itself-sees), a producer's buffer is full \
                or its records wait there for 5 s, although the nodes respond quickly",
            remedy "check its network, or raise `batch.size` and `buffer.memory`";
        ClientPollsSlowly = "client_polls_slowly", "warning",
            means "by its own metrics, a consumer takes 5 s or more between two polls",
            remedy "process records faster, or lower `max.poll.records`";
        ClientConnections = "client_connections", "note",
            means "a client id has 100 connections or more from one host to one node",
            remedy "check whether it creates a producer or a consumer for each task";
        Idle = "idle", "note",
            means "a client has sent no Produce and no Fetch for 10 s, or its group has no \
                partition left for it",
            remedy "`walrusctl client list`";
        Errors = "errors", "warning",
            means "a topic or a partition returns errors to clients",
            remedy "`walrusctl client rejections` shows which errors";
        NodeRemoved = "node_removed", "note",
            means "the node was [removed from the cluster](operate.md#remove-a-node)",
            remedy "";
        Unknown = "unknown", "warning",
            means "a node has not reported its statistics, or a leader does not report its \
                 partition",
            remedy "`walrusctl cluster health`";
        Ok = "ok", "note",
            means "no cause was found for the cluster, client, topic, partition or node. The \
                output lists what was ruled out",
            remedy "";
    }

    Timeline {
        PollIntervalExceeded = "poll_interval_exceeded", "warning",
            means "a member has left its group because its application did not poll within \
                `max.poll.interval.ms`. Java says so. With other libraries, the member left \
                after that time without progress, and its process continued",
            remedy "lower `max.poll.records`, or raise `max.poll.interval.ms`";
        MemberExpired = "member_expired", "warning",
            means "a member has ended or frozen without leaving. Its partitions were not read \
                until its session timed out",
            remedy "close consumers before the process ends, or give them a `group.instance.id`";
        RecordsSkipped = "records_skipped", "warning; a note for a new group",
            means "a reader has continued after records that it was never sent: without a \
                commit, after retention, after a commit ahead, or by a seek",
            remedy "`walrusctl follow` shows the way of a record";
        RecordsRepeated = "records_repeated", "warning; a note after a single clean stop",
            means "a reader was sent records again: it has no commit, an old one, or seeks back",
            remedy "commit after processing, and before a consumer ends";
        CommitOneShort = "commit_one_short", "warning",
            means "a consumer commits the offset of its last record, and not that of the next \
                one",
            remedy "commit the offset plus one";
        OffsetsMoved = "offsets_moved", "warning; a note for a tool",
            means "a commit has moved the offsets of a group back, or a tool has set them",
            remedy "`walrusctl event list --kind group`";
        ReadTwice = "read_twice", "warning",
            means "two instances of one group read the same partition at the same time",
            remedy "use `subscribe()` instead of `assign()`";
        MembersDisagree = "members_disagree", "warning for subscriptions, otherwise a note",
            means "the members of a group have different subscriptions or libraries, so they \
                may be different applications",
            remedy "give each application its own `group.id`";
        MemberIdle = "member_idle", "note",
            means "a group has more members than partitions, or a member has partitions and \
                does not fetch",
            remedy "`walrusctl client get GROUP`";
        PartitionUnread = "partition_unread", "note",
            means "a reader that assigns partitions itself leaves out some that get records, \
                or a group no longer subscribes to a topic that does",
            remedy "assign all partitions, or use `subscribe()`";
        NothingWritten = "nothing_written", "note",
            means "a group reads a topic without records, or a client has asked for a topic and \
                ended without writing",
            remedy "compare the names of the topics; flush a producer before it ends";
        ClientsShortLived = "clients_short_lived", "warning",
            means "an application creates a producer, a consumer or a group for each task",
            remedy "keep one instance, and one `group.id`";
        KeysSplit = "keys_split", "warning",
            means "the records of one key are in several partitions: the writers have different \
                partitioners, or partitions were added",
            remedy "give all writers the same partitioner";
        SentAgain = "sent_again", "warning; a note with idempotence",
            means "a producer has given up waiting, and its records were stored all the same or \
                sent again",
            remedy "set `enable.idempotence=true`";
        TransactionsAborted = "transactions_aborted", "warning; a note if most are committed",
            means "a producer aborts its transactions, or ends without committing one",
            remedy "look at the log of the producer";
        TimestampsOff = "timestamps_off", "warning if retention is affected, otherwise a note",
            means "the timestamps of records are far from the time of their arrival",
            remedy "send milliseconds, or set `message.timestamp.type=LogAppendTime`";
        RecordsWait = "records_wait", "warning; a note in the producer or the consumer",
            means "records spend a second or more in one [stage](timeline.md#where-the-time-goes), or ten \
                seconds until their commit",
            remedy "the message names the setting";
        SendsSingly = "sends_singly", "note",
            means "a producer waits for each record before it sends the next one, or a consumer \
                commits each one",
            remedy "send asynchronously; commit less often";
        RetentionPerPartition = "retention_per_partition", "note",
            means "a topic is larger than its `retention.bytes`, which applies to each \
                partition, and only to sealed segments",
            remedy "lower `retention.bytes` and `segment.bytes`";
    }
}

//! The messages of Streams groups (KIP-1071). What can be serialised is also stored in
//! `__consumer_offsets`, so a new field there needs a new version of those records.

use serde::{Deserialize, Serialize};

use crate::flexible::{api, structs};

api!(StreamsGroupHeartbeat, HeartbeatRequest, HeartbeatResponse);
api!(StreamsGroupDescribe, DescribeRequest, DescribeResponse);

structs! {
    /// A field without a value has not changed.
    HeartbeatRequest {
        group: String,
        member: String,
        epoch: i32,
        endpoints_epoch: i32,
        instance: Option<String>,
        rack: Option<String>,
        rebalance_timeout_ms: i32,
        topology: Option<Topology>,
        active: Option<Vec<TaskIds>>,
        standby: Option<Vec<TaskIds>>,
        warmup: Option<Vec<TaskIds>>,
        process: Option<String>,
        endpoint: Option<Endpoint>,
        tags: Option<Vec<KeyValue>>,
        task_offsets: Option<Vec<TaskOffset>>,
        task_end_offsets: Option<Vec<TaskOffset>>,
        shuts_down: bool,
    }
    #[derive(Serialize, Deserialize)]
    Topology { epoch: i32, subtopologies: Vec<Subtopology> }
    #[derive(Serialize, Deserialize)]
    Subtopology {
        id: String,
        sources: Vec<String>,
        source_patterns: Vec<String>,
        changelogs: Vec<InternalTopic>,
        repartition_sinks: Vec<String>,
        repartition_sources: Vec<InternalTopic>,
        copartitioned: Vec<Copartitioned>,
    }
    /// Indexes into the lists of its subtopology.
    #[derive(Serialize, Deserialize)]
    Copartitioned { sources: Vec<i16>, source_patterns: Vec<i16>, repartition_sources: Vec<i16> }
    /// The broker chooses a number that is 0.
    #[derive(Serialize, Deserialize)]
    InternalTopic {
        name: String,
        partitions: i32,
        replication_factor: i16,
        configs: Vec<KeyValue>,
    }
    #[derive(Serialize, Deserialize)]
    KeyValue { key: String, value: String }
    #[derive(PartialOrd, Ord, Serialize, Deserialize)]
    Endpoint { host: String, port: u16 }
    TaskIds { subtopology: String, partitions: Vec<i32> }
    TaskOffset { subtopology: String, partition: i32, offset: i64 }

    HeartbeatResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
        member: String,
        epoch: i32,
        interval_ms: i32,
        legacy_recovery_lag: i32 = ..1,
        task_offset_interval_ms: i32,
        acceptable_recovery_lag: i64 = 1..,
        status: Option<Vec<Status>>,
        active: Option<Vec<TaskIds>>,
        standby: Option<Vec<TaskIds>>,
        warmup: Option<Vec<TaskIds>>,
        wants_description: bool = 1..,
        endpoints_epoch: i32,
        endpoints: Option<Vec<EndpointPartitions>>,
    }
    Status { code: i8, detail: String }
    EndpointPartitions { endpoint: Endpoint, active: Vec<Partitions>, standby: Vec<Partitions> }
    Partitions { topic: String, partitions: Vec<i32> }

    DescribeRequest {
        groups: Vec<String>,
        include_authorized_operations: bool,
        include_description: bool = 1..,
    }

    DescribeResponse { throttle_time_ms: i32, groups: Vec<DescribedGroup> }
    DescribedGroup {
        error_code: i16,
        error_message: Option<String>,
        group: String,
        state: String,
        epoch: i32,
        target_epoch: i32,
        topology: Option<DescribedTopology>,
        members: Vec<DescribedMember>,
        authorized_operations: i32,
        description: Option<Description> = 1..,
        description_status: i8 = 1..,
        assignor: Option<String> = 1..,
    }
    /// The processors of a topology, as its application has described them (KIP-1331).
    Description { subtopologies: Vec<Processors>, global_stores: Vec<GlobalStore> }
    Processors { subtopology: String, nodes: Vec<Processor> }
    GlobalStore { source: Processor, processor: Processor }
    Processor {
        name: String,
        kind: i8,
        sources: Vec<String>,
        sink: Option<String>,
        stores: Vec<String>,
        successors: Vec<String>,
    }
    DescribedTopology { epoch: i32, subtopologies: Option<Vec<DescribedSubtopology>> }
    DescribedSubtopology {
        id: String,
        sources: Vec<String>,
        repartition_sinks: Vec<String>,
        changelogs: Vec<InternalTopic>,
        repartition_sources: Vec<InternalTopic>,
    }
    DescribedMember {
        member: String,
        epoch: i32,
        instance: Option<String>,
        rack: Option<String>,
        client_id: String,
        client_host: String,
        topology_epoch: i32,
        process: String,
        endpoint: Option<Endpoint>,
        tags: Vec<KeyValue>,
        task_offsets: Vec<TaskOffset>,
        task_end_offsets: Vec<TaskOffset>,
        assigned: Assignment,
        target: Assignment,
        is_classic: bool,
    }
    Assignment { active: Vec<TaskIds>, standby: Vec<TaskIds>, warmup: Vec<TaskIds> }
}

impl Topology {
    /// Every topic that it names, some of them twice.
    pub fn topics(&self) -> impl Iterator<Item = &String> {
        self.subtopologies.iter().flat_map(|subtopology| {
            let changelogs = subtopology.changelogs.iter().map(|changelog| &changelog.name);
            subtopology.inputs().chain(&subtopology.repartition_sinks).chain(changelogs)
        })
    }
}

impl Subtopology {
    /// The topics that its tasks read.
    pub fn inputs(&self) -> impl Iterator<Item = &String> {
        self.sources.iter().chain(self.repartition_sources.iter().map(|topic| &topic.name))
    }
}

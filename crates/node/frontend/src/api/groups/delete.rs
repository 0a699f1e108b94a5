//! DeleteGroups, versions 0 to 3, and OffsetDelete. Responses are sent when the change is
//! committed.

use std::sync::Arc;

use walrus_groups::{Answer, OffsetError};
use walrus_metadata::journal::{Subject, Value};
use walrus_types::PartitionIndex;
use walrus_wire::kafka_protocol::messages::{
    DeleteGroupsRequest, DeleteGroupsResponse, GroupId, OffsetDeleteRequest, OffsetDeleteResponse,
    delete_groups_response::DeletableGroupResult,
    offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic},
};

use super::journal;
use crate::{
    Frontend,
    access::Access,
    api::{
        Head,
        groups::convert::{Refused, code, kept, unexpected},
    },
    codes::Refusal,
    groups::Unready,
    net::{client::Client, replies::Reply},
};

/// Deletes groups that have no members.
pub(crate) async fn delete(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: DeleteGroupsRequest,
) -> Reply {
    let frontend = Arc::clone(frontend);
    let author = client.connection.author();
    Reply::later(async move {
        let mut results = Vec::with_capacity(request.groups_names.len());
        for group in request.groups_names {
            let outcome = match head.access.group(&group) {
                Ok(()) => delete_one(&frontend, &group).await,
                refused => refused,
            };
            if outcome.is_ok() {
                let gone = Value::presence(Subject::Group, &group, "group", false);
                journal::write(&frontend, author.clone(), vec![gone]).await;
            }
            let result = DeletableGroupResult::default()
                .with_group_id(group)
                .with_error_code(code(&outcome))
                .with_error_message(outcome.err().and_then(|why| why.words()));
            results.push(result);
        }
        head.frames(&DeleteGroupsResponse::default().with_results(results))
    })
}

async fn delete_one(frontend: &Arc<Frontend>, group: &GroupId) -> Refused {
    let refusal = |why: Unready| Refusal::from(&why);
    let _cursor = frontend.text_cursors.reload(frontend, group).await;
    let shard = frontend.groups.shard(&frontend.broker, group).await.map_err(refusal)?;
    let asked = shard.ask(|coordinator, waiter, at, out| {
        coordinator.delete(group, waiter, at, out);
    });
    match asked.await.map_err(refusal)?.answer().await.map_err(refusal)? {
        Answer::DeleteGroup(outcome) => outcome.map_err(|why| Refusal::from(&why)),
        _ => Err(unexpected()),
    }
}

/// Deletes committed offsets of partitions to which no member is subscribed.
pub(crate) async fn delete_offsets(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: OffsetDeleteRequest,
) -> Reply {
    let frontend = Arc::clone(frontend);
    let author = client.connection.author();
    Reply::later(async move {
        let deleted = match head.access.group(&request.group_id) {
            Ok(()) => forget(&frontend, &head.access, author, &request).await,
            Err(refusal) => Err(refusal),
        };
        head.frames(&respond(&frontend, &head.access, request, deleted))
    })
}

type DeleteResults = Result<Vec<Result<(), OffsetError>>, Refusal>;

/// Whether the partition exists and the client may use it.
fn check(frontend: &Frontend, access: &Access, topic: &str, partition: i32) -> Result<(), Refusal> {
    let view = frontend.topic_for(access, topic)?;
    let found = view.topic.partition(PartitionIndex(partition));
    found.map(|_| ()).ok_or_else(Refusal::unknown_topic)
}

async fn forget(
    frontend: &Arc<Frontend>,
    access: &Access,
    author: String,
    request: &OffsetDeleteRequest,
) -> DeleteResults {
    let refusal = |why: Unready| Refusal::from(&why);
    let mut places = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            if check(frontend, access, &topic.name, partition.partition_index).is_ok() {
                places.push((kept(&topic.name), partition.partition_index));
            }
        }
    }
    let _cursor = frontend.text_cursors.reload(frontend, &request.group_id).await;
    let shard =
        frontend.groups.shard(&frontend.broker, &request.group_id).await.map_err(refusal)?;
    let mut gone = Vec::new();
    let asked = shard.ask(|coordinator, waiter, at, out| {
        gone.extend(places.iter().map(|(topic, partition)| {
            let old =
                Some(coordinator.offset(&request.group_id, topic, *partition)?.offset.to_string());
            let key = format!("offset of {topic}/{partition}");
            Some(Value { old, ..Value::presence(Subject::Group, &request.group_id, key, false) })
        }));
        coordinator.delete_offsets(&request.group_id, places, waiter, at, out);
    });
    match asked.await.map_err(refusal)?.answer().await.map_err(refusal)? {
        Answer::DeleteOffsets(deleted) => {
            let each = deleted.map_err(|why| Refusal::from(&why))?;
            let gone = gone
                .into_iter()
                .zip(&each)
                .filter(|(_, result)| result.is_ok())
                .filter_map(|(entry, _)| entry);
            journal::write(frontend, author, gone.collect()).await;
            Ok(each)
        }
        _ => Err(unexpected()),
    }
}

fn respond(
    frontend: &Frontend,
    access: &Access,
    request: OffsetDeleteRequest,
    deleted: DeleteResults,
) -> OffsetDeleteResponse {
    let each = match deleted {
        Ok(each) => each,
        Err(why) => return OffsetDeleteResponse::default().with_error_code(why.code.code()),
    };
    let mut each = each.into_iter();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in topic.partitions {
            let index = partition.partition_index;
            let code = code(&check(frontend, access, &topic.name, index).and_then(|()| {
                let outcome = each.next().unwrap_or(Ok(()));
                outcome.map_err(|why| Refusal::from(&why))
            }));
            let answer = OffsetDeleteResponsePartition::default().with_partition_index(index);
            partitions.push(answer.with_error_code(code));
        }
        let topic = OffsetDeleteResponseTopic::default().with_name(topic.name);
        topics.push(topic.with_partitions(partitions));
    }
    OffsetDeleteResponse::default().with_topics(topics)
}

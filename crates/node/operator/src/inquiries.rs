//! What nodes ask each other for their operators, and how a node answers.
//!
//! Each request is declared in the module that sends it. The questions about cuts and links use the
//! same service, and have their own lists in `cuts/questions.rs` and `walrus_links::questions`.

use std::sync::Arc;

use walrus_admin_api::{
    ApiError,
    definition::SettingList,
    gate::GateAnswer,
    rejection::RejectionList,
    snapshot::NodeStats,
    topic::TopicStatus,
    trace::TracePage,
    usage::{ClientUsage, PushedMetrics, Usage},
};
use walrus_broker::{
    ask::{Reply, Request as _, Service},
    requests,
};
use walrus_charts::Share;
use walrus_host::spawn_blocking;
use walrus_links::questions::LinkQuestion;
use walrus_timeline::facts::Facts;
use walrus_types::NodeId;

use crate::{
    Operator,
    bucket::tails::{self, CheckTails},
    charts::{self, GetChartShare},
    current_metadata::GetMetadataVersion,
    cuts,
    definition::{self, GetSettings},
    edits::keys::{self, Sample, SampleKeys},
    gate::{
        self, AskGate,
        contacts::{self, GetUnanswered},
    },
    lag::{
        self, GetGroupsOfClient, MeasureGroups, Statuses,
        fetches::{self, Fetch, GetFetches},
    },
    links::{
        self,
        status::{GetLinkStatus, Part},
    },
    memberships::{self, GetMemberships, Memberships},
    node_stats::{
        self,
        others::{self, ClientPage, GetOpenSegment, GetStats, ListClients, Open},
    },
    obstacles::{self, GetObstacles, Obstacles},
    probes::target::{self, Arrival, Describe, Description, GetArrival, Read, WriteAndRead},
    quarantine::{self, QuarantineQuestion},
    rejections::{self, GetRejections},
    timeline::gather::{self, GetFacts},
    topics::{self, DescribeTopics},
    trace::{self, PollTrace},
    unavailable::Unavailable,
    usage::{self, GetClientUsage, GetPushedMetrics, GetUsage},
    windows::Window,
};

requests! {
    enum Question for Service::Vitals {
        #[serde(rename = "Vitals")]
        NodeStats(#[serde(skip)] GetStats) -> NodeStats,
        Open(GetOpenSegment) -> Option<Open>,
        Clients(ListClients) -> ClientPage,
        Usage(#[serde(skip)] GetUsage) -> [Usage; 2],
        ClientUsage(GetClientUsage) -> Vec<ClientUsage>,
        Obstacles(#[serde(skip)] GetObstacles) -> Obstacles,
        Topics(DescribeTopics) -> Vec<TopicStatus>,
        Version(#[serde(skip)] GetMetadataVersion) -> u64,
        Settings(#[serde(skip)] GetSettings) -> SettingList,
        Groups(#[serde(skip)] MeasureGroups) -> Result<Statuses, Unavailable>,
        Keys(SampleKeys) -> Result<Sample, Unavailable>,
        Links(#[serde(skip)] GetLinkStatus) -> Vec<Part>,
        Rejections(GetRejections) -> RejectionList,
        Describe(#[serde(skip)] Describe) -> Description,
        Arrival(GetArrival) -> Arrival,
        WriteAndRead(WriteAndRead) -> Read,
        Fetches(GetFetches) -> Vec<Fetch>,
        PushedMetrics(GetPushedMetrics) -> Vec<PushedMetrics>,
        GroupsOfClient(GetGroupsOfClient) -> Statuses,
        Gate(AskGate) -> Result<GateAnswer, ApiError>,
        Unanswered(#[serde(skip)] GetUnanswered) -> Vec<NodeId>,
        Tails(#[serde(skip)] CheckTails) -> Result<Vec<String>, String>,
        Facts(GetFacts) -> Facts,
        Trace(PollTrace) -> TracePage,
        ChartShare(GetChartShare) -> Result<Share, String>,
        Memberships(#[serde(skip)] GetMemberships) -> Memberships,
    }
}

/// Handles a request of another node. The reply is empty if this version does not know it.
pub async fn answer(operator: &Arc<Operator>, request: &[u8]) -> Reply {
    if let Ok(question) = Service::Vitals.decode::<Question>(request) {
        return answer_question(operator, question).await;
    }
    if let Ok(question) = Service::Vitals.decode::<LinkQuestion>(request) {
        return walrus_links::questions::answer(&operator.links, question).await;
    }
    if let Ok(question) = Service::Vitals.decode::<QuarantineQuestion>(request) {
        return quarantine::answer(&operator.broker, question).await;
    }
    cuts::questions::answer(operator, request).await
}

async fn answer_question(operator: &Arc<Operator>, question: Question) -> Reply {
    match question {
        Question::NodeStats(request) => {
            let operator = Arc::clone(operator);
            let reply = spawn_blocking(move || request.reply(&node_stats::of_self(&operator)));
            reply.await.unwrap_or_else(|_stopping| Reply::empty())
        }
        Question::Open(request) => request.reply(&others::open_here(operator, request.0)),
        Question::Clients(request) => {
            request.reply(&others::clients_here(operator, request.after, request.limit))
        }
        Question::Usage(request) => {
            let windows = [Window::Now, Window::Minutes];
            request.reply(&windows.map(|window| operator.windows.lock().node(window)))
        }
        Question::ClientUsage(request) => {
            request.reply(&usage::clients_here(operator, request.0.as_deref()))
        }
        Question::Obstacles(request) => request.reply(&obstacles::here(operator)),
        Question::Topics(request) => {
            let DescribeTopics(ids, depth) = &request;
            request.reply(&topics::here(operator, ids.clone(), *depth).await)
        }
        Question::Version(request) => request.reply(&operator.broker.metadata().applied()),
        Question::Settings(request) => request.reply(&definition::settings_here(operator).await),
        Question::Groups(request) => request.reply(&lag::measured_now(operator).await),
        Question::Keys(request) => request.reply(&keys::here(operator, request.0).await),
        Question::Links(request) => request.reply(&links::status::here(operator)),
        Question::Describe(request) => request.reply(&target::describe_here(operator)),
        Question::Arrival(request) => request.reply(&target::arrival_here(operator, &request.0)),
        Question::WriteAndRead(request) => {
            request.reply(&target::write_and_read_here(operator, request.0.clone()).await)
        }
        Question::Fetches(request) => request.reply(&fetches::here(operator, &request.0)),
        Question::PushedMetrics(request) => {
            request.reply(&usage::pushed_here(operator, &request.0))
        }
        Question::GroupsOfClient(request) => {
            request.reply(&lag::of_client_here(operator, &request.0))
        }
        Question::Gate(request) => request.reply(&gate::here(operator, &request.0).await),
        Question::Unanswered(request) => {
            request.reply(&contacts::unanswered(&operator.broker).await)
        }
        Question::Tails(request) => request.reply(&tails::check_here(&operator.broker).await),
        Question::Facts(request) => {
            let facts = gather::here(operator, request.0.clone()).await;
            facts.map_or_else(Reply::empty, |facts| request.reply(&facts))
        }
        Question::ChartShare(request) => {
            request.reply(&charts::here(operator, request.0.clone()).await)
        }
        Question::Memberships(request) => request.reply(&memberships::here(operator)),
        Question::Trace(request) => request.reply(&trace::here(operator, &request.0)),
        Question::Rejections(request) => {
            request.reply(&rejections::here(operator, request.0.as_deref()))
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_broker::ask::encode;
    use walrus_types::{TopicId, TopicPartition};

    use super::*;
    use crate::topics::Depth;

    #[test]
    fn questions_are_written_and_read_as_in_released_versions() {
        let topic = TopicId::default();
        for (sent, released) in [
            (encode(GetStats), r#""Vitals""#),
            (
                encode(GetOpenSegment(TopicPartition::default())),
                r#"{"Open":{"topic":"00000000-0000-0000-0000-000000000000","partition":0}}"#,
            ),
            (
                encode(ListClients { after: Some(4), limit: 9 }),
                r#"{"Clients":{"after":4,"limit":9}}"#,
            ),
            (encode(GetUsage), r#""Usage""#),
            (encode(GetClientUsage(None)), r#"{"ClientUsage":null}"#),
            (encode(GetClientUsage(Some("app".into()))), r#"{"ClientUsage":"app"}"#),
            (encode(GetObstacles), r#""Obstacles""#),
            (
                encode(DescribeTopics(vec![topic], Depth::Sums)),
                r#"{"Topics":[["00000000-0000-0000-0000-000000000000"],"Sums"]}"#,
            ),
            (encode(GetMetadataVersion), r#""Version""#),
            (encode(GetSettings), r#""Settings""#),
            (encode(MeasureGroups), r#""Groups""#),
            (encode(SampleKeys(topic)), r#"{"Keys":"00000000-0000-0000-0000-000000000000"}"#),
            (encode(GetLinkStatus), r#""Links""#),
        ] {
            assert_eq!(sent, released);
            let read: Question = Service::Vitals.decode(released.as_bytes()).unwrap();
            assert_eq!(serde_json::to_string(&read).unwrap(), released);
        }
    }
}

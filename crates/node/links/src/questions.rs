//! What the tasks of links ask other nodes, and how a node answers.

use walrus_broker::{
    ask::{Reply, Request as _, Service},
    requests,
};
use walrus_types::{Offset, TopicPartition};

use crate::{
    groups::{self, CompareGroups, GetLinkEnds, ReleaseGroups},
    state::Links,
    topics::{self, IsTopicRemoved},
};

requests! {
    /// The names must differ from those of the other requests of the service.
    pub enum LinkQuestion for Service::Vitals {
        LinkEnds(#[serde(skip)] GetLinkEnds) -> Vec<(TopicPartition, Offset)>,
        IsRemoved(IsTopicRemoved) -> bool,
        ReleaseGroups(ReleaseGroups) -> Vec<String>,
        CompareGroups(CompareGroups) -> Result<(), String>,
    }
}

/// Handles a request of another node.
pub async fn answer(links: &Links, question: LinkQuestion) -> Reply {
    match question {
        LinkQuestion::LinkEnds(request) => request.reply(&groups::ends_here(links)),
        LinkQuestion::IsRemoved(request) => {
            let IsTopicRemoved(id, version) = request;
            request.reply(&topics::is_removed(&links.broker, id, version).await)
        }
        LinkQuestion::ReleaseGroups(request) => request.reply(&groups::release(links, &request)),
        LinkQuestion::CompareGroups(request) => {
            request.reply(&groups::compare_here(links, &request).await)
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_broker::ask::encode;
    use walrus_types::TopicId;

    use super::*;

    #[test]
    fn questions_are_written_and_read_as_in_released_versions() {
        for (sent, released) in [
            (encode(GetLinkEnds), r#""LinkEnds""#),
            (
                encode(IsTopicRemoved(TopicId::default(), 7)),
                r#"{"IsRemoved":["00000000-0000-0000-0000-000000000000",7]}"#,
            ),
        ] {
            assert_eq!(sent, released);
            let read: LinkQuestion = Service::Vitals.decode(released.as_bytes()).unwrap();
            assert_eq!(serde_json::to_string(&read).unwrap(), released);
        }
    }
}

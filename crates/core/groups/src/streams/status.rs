//! The status in the response to a heartbeat: why a Streams group does not work as usual.

use walrus_wire::streams::Status;

use super::{StreamsGroup, layout::Obstacle};

/// The code of a status, with its number in Kafka's protocol.
#[derive(Debug, Clone, Copy)]
enum Code {
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
}

impl Code {
    const fn of(obstacle: &Obstacle) -> Self {
        match obstacle {
            Obstacle::SourcesMissing(_) => Self::MissingSourceTopics,
            Obstacle::NotCopartitioned(_)
            | Obstacle::TooManyTasks
            | Obstacle::WrongPartitions { .. } => Self::IncorrectlyPartitionedTopics,
            Obstacle::InternalTopicsMissing(_) => Self::MissingInternalTopics,
        }
    }

    const fn with(self, detail: String) -> Status {
        Status { code: self as i8, detail }
    }
}

impl StreamsGroup {
    /// All that applies to the group. The list is empty if it works as usual.
    pub(super) fn status(&self) -> Vec<Status> {
        let mut statuses = Vec::new();
        if let Some(obstacle) = self.obstacle() {
            statuses.push(obstacle);
        }
        if let Some(id) = &self.shut_down_by {
            let detail = format!("member {id} has asked the application to shut down");
            statuses.push(Code::ShutdownApplication.with(detail));
        }
        if self.delayed_until.is_some() {
            let detail = "the group waits streams.initial.rebalance.delay.ms for more members";
            statuses.push(Code::AssignmentDelayed.with(detail.to_owned()));
        }
        statuses
    }

    /// Why the group is not ready, or was not when its last member left.
    pub(crate) fn obstacle(&self) -> Option<Status> {
        let obstacle = self.layout.obstacle.as_ref()?;
        let detail = match &self.not_created {
            Some(why) => format!("{obstacle}; {why}"),
            None => obstacle.to_string(),
        };
        Some(Code::of(obstacle).with(detail))
    }
}

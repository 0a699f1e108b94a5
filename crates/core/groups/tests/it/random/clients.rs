//! A client of the group: it joins, assigns partitions if it is the leader, commits offsets, and
//! reacts to errors.

use walrus_groups::{GroupError, JoinedMember};

/// The state of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ClientState {
    /// Not a member. It joins next.
    Out,
    /// Waits for a response, and sends JoinGroup again after `until`.
    Waiting { until: u64 },
    /// Has joined a generation. The leader also has the list of members.
    Joined { members: Vec<JoinedMember> },
    /// Has an assignment.
    Stable { partitions: Vec<u8> },
    /// Another client uses its instance id.
    Fenced,
}

#[derive(Debug, Clone)]
pub(crate) struct Client {
    /// The `group.instance.id` of a static member.
    pub(crate) instance: Option<String>,
    /// The number of restarts. Responses to requests from before a restart are lost.
    pub(crate) restarts: u64,
    pub(crate) member: String,
    pub(crate) generation: i32,
    pub(crate) state: ClientState,
    /// Sends nothing before this time.
    pub(crate) paused_until: u64,
    pub(crate) heartbeat_at: u64,
}

impl Client {
    pub(crate) fn new(instance: Option<String>) -> Self {
        Self {
            instance,
            restarts: 0,
            member: String::new(),
            generation: -1,
            state: ClientState::Out,
            paused_until: 0,
            heartbeat_at: 0,
        }
    }

    /// Restarts without its member id and generation.
    pub(crate) fn crash(&mut self) {
        *self = Self { restarts: self.restarts + 1, ..Self::new(self.instance.clone()) };
    }

    /// The owner of the assignment: the same before and after a restart of a static member.
    pub(crate) fn owner(&self) -> String {
        self.instance.clone().unwrap_or_else(|| self.member.clone())
    }

    /// Reacts to an error as Kafka's clients do.
    pub(crate) fn refused(&mut self, error: GroupError) {
        match error {
            GroupError::UnknownMember => {
                self.member.clear();
                self.state = ClientState::Out;
            }
            GroupError::FencedInstance => self.state = ClientState::Fenced,
            GroupError::IllegalGeneration
            | GroupError::Rebalancing
            | GroupError::MemberIdRequired => self.state = ClientState::Out,
            // Retriable: it sends the request again, to the current coordinator.
            _ => {
                if !matches!(self.state, ClientState::Stable { .. }) {
                    self.state = ClientState::Out;
                }
            }
        }
    }
}

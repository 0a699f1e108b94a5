//! Describes groups for operators.

use crate::{
    described::{Described, DescribedMember, Listed, State},
    group::{Group, Phase},
};

impl Group {
    pub(crate) fn state(&self) -> State {
        if self.phase == Phase::Dead {
            return State::Dead;
        }
        if let Some(consumers) = &self.consumers {
            return consumers.state();
        }
        if let Some(typed) = &self.typed {
            return typed.state();
        }
        match self.phase {
            Phase::Empty => State::Empty,
            Phase::Preparing { .. } => State::PreparingRebalance,
            Phase::Completing { .. } => State::CompletingRebalance,
            Phase::Stable { .. } => State::Stable,
            Phase::Dead => State::Dead,
        }
    }

    pub(crate) fn listed(&self) -> Listed {
        let protocol_type = match &self.typed {
            Some(typed) => typed.kind().name().to_owned(),
            None => self.protocol_type.clone().unwrap_or_default(),
        };
        Listed { group: self.id.clone(), protocol_type, state: self.state(), kind: self.kind() }
    }

    pub(crate) fn described(&self) -> Described {
        if let Some(consumers) = &self.consumers {
            return consumers.described_as_classic();
        }
        if let Some(typed) = &self.typed {
            return typed.described();
        }
        let state = self.state();
        let protocol = if state == State::Stable { self.protocol.clone() } else { None };
        let members = self.members.values().map(|member| DescribedMember {
            member: member.id.clone(),
            instance: member.instance.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            metadata: protocol.as_deref().map(|name| member.metadata(name)).unwrap_or_default(),
            assignment: protocol.as_ref().map(|_| member.assignment.clone()).unwrap_or_default(),
        });
        Described {
            state,
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            leader: self.leader().map(str::to_owned),
            members: members.collect(),
            protocol: protocol.unwrap_or_default(),
        }
    }
}

//! The id of a producer, and its transactions.
//!
//! After any error in a transaction the caller aborts it. The producer can then begin the next one.

use std::collections::{BTreeMap, BTreeSet};

use walrus_checker::entry::Ending;
use walrus_types::marker::{self, Producer as Identity};
use walrus_wire::kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, GroupId,
    InitProducerIdRequest, ProducerId, TransactionalId, TxnOffsetCommitRequest,
    add_partitions_to_txn_request::AddPartitionsToTxnTopic,
    txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
};

use super::{Guarantee, Producer};
use crate::{
    clients::{
        connection::{text, topic_name},
        error::Error,
        offsets::{Committer, Position, check_each},
        session::{Session, Target},
    },
    scenario::workloads::TransactionProtocol,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Transactional {
    pub(crate) id: String,
    pub(crate) protocol: TransactionProtocol,
    pub(crate) timeout_ms: i32,
}

/// A transaction that has not ended.
pub(super) struct Open {
    /// Its number in the history.
    number: u64,
    first_partition: Option<i32>,
    /// The partitions that the producer itself has added.
    added: BTreeSet<i32>,
    /// Whether the coordinator may know of it. Otherwise it ends without a request.
    has_begun: bool,
    /// Whether none of its batches was given up.
    pub(super) is_whole: bool,
    /// What the history says if the producer ends now.
    ending: Ending,
}

impl Transactional {
    pub(super) fn wire_id(&self) -> TransactionalId {
        TransactionalId(text(&self.id))
    }
}

impl TransactionProtocol {
    pub(super) const fn produce_versions(self) -> &'static [i16] {
        match self {
            Self::V1 => &[7, 9, 11],
            Self::V2 => &[12, 13],
        }
    }

    /// The version of EndTxn and of TxnOffsetCommit.
    const fn version(self) -> i16 {
        match self {
            Self::V1 => 3,
            Self::V2 => 5,
        }
    }
}

impl Open {
    /// Notes a batch, and returns the number of the transaction.
    pub(super) fn writes_to(&mut self, partition: i32) -> u64 {
        self.first_partition.get_or_insert(partition);
        self.has_begun = true;
        self.number
    }
}

impl Producer {
    /// Begins a transaction, and returns its number in the history.
    pub(crate) async fn begin(&mut self) -> Result<u64, Error> {
        assert!(self.open.is_none(), "the last transaction has not ended");
        if self.needs_new_epoch {
            self.init().await?;
        }
        let number = self.session.run.history.new_id();
        self.open = Some(Open {
            number,
            first_partition: None,
            added: BTreeSet::new(),
            has_begun: false,
            is_whole: true,
            ending: Ending::Aborted,
        });
        Ok(number)
    }

    /// Commits the open transaction. After an error its outcome is unknown.
    pub(crate) async fn commit(&mut self) -> Result<(), Error> {
        self.flush().await?;
        let open = self.open.as_mut().filter(|open| open.is_whole);
        let open = open.expect("only an open transaction without an error is committed");
        open.ending = Ending::Unknown;
        if let Some(writer) = &self.writer {
            writer.committing(open.number);
        }
        self.end(marker::Ending::Commit).await?;
        if let Some(open) = &mut self.open {
            open.ending = Ending::Committed;
        }
        self.close();
        Ok(())
    }

    /// Ends the open transaction without a commit. It takes a new epoch if an error demands that.
    pub(crate) async fn abort(&mut self) -> Result<(), Error> {
        self.give_up();
        let may_be_committed =
            self.open.as_ref().is_some_and(|open| open.ending != Ending::Aborted);
        if !self.needs_new_epoch && !may_be_committed {
            match self.end(marker::Ending::Abort).await {
                Ok(()) => {
                    self.close();
                    return Ok(());
                }
                Err(why) if why.is_fenced() => {}
                Err(why) => return Err(why),
            }
        }
        self.abandon();
        self.init().await
    }

    /// Forgets the open transaction without a request, as a process does that dies.
    pub(crate) fn abandon(&mut self) {
        self.give_up();
        self.close();
        self.needs_new_epoch = true;
    }

    /// Adds positions of a group to the open transaction.
    pub(crate) async fn send_offsets(
        &mut self,
        committer: &Committer,
        topic: &str,
        positions: &BTreeMap<i32, Position>,
    ) -> Result<(), Error> {
        let (settings, identity) = self.sender();
        if let Some(open) = &mut self.open {
            open.has_begun = true;
        }
        if settings.protocol == TransactionProtocol::V1 {
            let group = committer.group.as_str();
            let add = async |session: &mut Session| {
                add_offsets(session, &settings, identity, group).await
            };
            self.session.persist(add).await?;
        }
        let partitions = positions.iter().map(|(partition, position)| {
            TxnOffsetCommitRequestPartition::default()
                .with_partition_index(*partition)
                .with_committed_offset(position.offset)
                .with_committed_leader_epoch(position.epoch)
        });
        let offsets = TxnOffsetCommitRequestTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(partitions.collect());
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(settings.wire_id())
            .with_producer_id(ProducerId(identity.id.0))
            .with_producer_epoch(identity.epoch.0)
            .with_group_id(GroupId(text(&committer.group)))
            .with_member_id(text(&committer.member))
            .with_generation_id_or_member_epoch(committer.epoch)
            .with_topics(vec![offsets]);
        let about = format!("TxnOffsetCommit of {}", settings.id);
        loop {
            let target = Target::Group(&committer.group);
            let asked = self.session.ask(target, settings.protocol.version(), &request).await;
            let checked = asked.and_then(|response| {
                let results = response.topics.iter().flat_map(|topic| &topic.partitions);
                let codes = results.map(|result| result.error_code).collect();
                check_each(codes, positions.len(), &about)
            });
            let Err(why) = checked else { return Ok(()) };
            // Within one epoch, a delayed request would replace the offsets of a later transaction.
            self.needs_new_epoch |=
                matches!(why, Error::Unanswered(_)) && settings.protocol == TransactionProtocol::V1;
            self.session.back_off(why).await?;
        }
    }

    pub(super) const fn transactional(&self) -> Option<&Transactional> {
        match &self.guarantee {
            Guarantee::Transactional(settings) => Some(settings),
            Guarantee::Plain | Guarantee::Idempotent => None,
        }
    }

    fn sender(&self) -> (Transactional, Identity) {
        let sender = self.transactional().cloned().zip(self.identity);
        sender.expect("only a transactional producer has transactions")
    }

    /// Gets an id and an epoch. The coordinator ends an open transaction before it responds.
    pub(super) async fn init(&mut self) -> Result<(), Error> {
        let settings = self.transactional().cloned();
        let mut given = self.identity;
        loop {
            match init_once(&mut self.session, settings.as_ref(), given).await {
                Ok(identity) => {
                    self.continue_as(identity);
                    self.needs_new_epoch = false;
                    return Ok(());
                }
                // A delayed InitProducerId may have fenced it. An application then starts again.
                Err(why) if why.is_fenced() && given.is_some() => given = None,
                Err(why) => self.session.back_off(why).await?,
            }
        }
    }

    /// Adds the partitions of the pending batches to the transaction, if the protocol demands that.
    pub(super) async fn add_partitions(&mut self) -> Result<(), Error> {
        let Some(open) = &self.open else { return Ok(()) };
        let new: Vec<i32> = self.pending_partitions().difference(&open.added).copied().collect();
        let (settings, identity) = self.sender();
        if new.is_empty() || settings.protocol == TransactionProtocol::V2 {
            return Ok(());
        }
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(topic_name(&self.topic))
            .with_partitions(new.clone());
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(settings.wire_id())
            .with_v3_and_below_producer_id(ProducerId(identity.id.0))
            .with_v3_and_below_producer_epoch(identity.epoch.0)
            .with_v3_and_below_topics(vec![topic]);
        let response = self.session.ask(Target::Transaction(&settings.id), 3, &request).await?;
        let topics = response.results_by_topic_v3_and_below.iter();
        let results = topics.flat_map(|topic| &topic.results_by_partition);
        let codes = results.map(|result| result.partition_error_code).collect();
        check_each(codes, new.len(), &format!("AddPartitionsToTxn of {}", settings.id))?;
        if let Some(open) = &mut self.open {
            open.added.extend(new);
        }
        Ok(())
    }

    async fn end(&mut self, ending: marker::Ending) -> Result<(), Error> {
        if !self.open.as_ref().is_some_and(|open| open.has_begun) {
            return Ok(());
        }
        let (settings, identity) = self.sender();
        let end =
            async |session: &mut Session| end_once(session, &settings, identity, ending).await;
        let next = self.session.persist(end).await?;
        if settings.protocol == TransactionProtocol::V2 {
            self.continue_as(next);
        }
        Ok(())
    }

    fn close(&mut self) {
        if let Some(open) = self.open.take()
            && let Some(writer) = &self.writer
        {
            writer.ended(open.number, open.first_partition.unwrap_or(0), open.ending);
        }
    }
}

async fn init_once(
    session: &mut Session,
    settings: Option<&Transactional>,
    given: Option<Identity>,
) -> Result<Identity, Error> {
    let request = InitProducerIdRequest::default()
        .with_transactional_id(settings.map(Transactional::wire_id))
        .with_transaction_timeout_ms(settings.map_or(i32::MAX, |settings| settings.timeout_ms))
        .with_producer_id(ProducerId(given.map_or(-1, |given| given.id.0)))
        .with_producer_epoch(given.map_or(-1, |given| given.epoch.0));
    let target = settings.map_or(Target::Any, |settings| Target::Transaction(&settings.id));
    let response = session.ask(target, 4, &request).await?;
    Error::check(response.error_code, format!("InitProducerId at {target:?}"))?;
    Ok(Identity::new(response.producer_id.0, response.producer_epoch))
}

async fn add_offsets(
    session: &mut Session,
    settings: &Transactional,
    identity: Identity,
    group: &str,
) -> Result<(), Error> {
    let request = AddOffsetsToTxnRequest::default()
        .with_transactional_id(settings.wire_id())
        .with_producer_id(ProducerId(identity.id.0))
        .with_producer_epoch(identity.epoch.0)
        .with_group_id(GroupId(text(group)));
    let response = session.ask(Target::Transaction(&settings.id), 3, &request).await?;
    Error::check(response.error_code, format!("AddOffsetsToTxn of {}", settings.id))
}

/// With the second protocol, this returns the id and epoch of the next transaction.
async fn end_once(
    session: &mut Session,
    settings: &Transactional,
    identity: Identity,
    ending: marker::Ending,
) -> Result<Identity, Error> {
    let is_commit = ending == marker::Ending::Commit;
    let request = EndTxnRequest::default()
        .with_transactional_id(settings.wire_id())
        .with_producer_id(ProducerId(identity.id.0))
        .with_producer_epoch(identity.epoch.0)
        .with_committed(is_commit);
    let target = Target::Transaction(&settings.id);
    let response = session.ask(target, settings.protocol.version(), &request).await?;
    Error::check(response.error_code, format!("EndTxn ({ending:?}) of {}", settings.id))?;
    Ok(Identity::new(response.producer_id.0, response.producer_epoch))
}

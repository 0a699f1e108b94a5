//! Restores a cluster from the bucket alone, into one that has no topics.
//!
//! Plan, take the claims, store the tails, then one change of the metadata. A crash before that
//! change leaves claims and objects, with which the next attempt continues. A read-only cluster takes
//! no claim and no tails.

use std::sync::Arc;

use walrus_admin_api::{Code, event::Severity};
use walrus_backup::{
    follow, names,
    restore::{Adoption, newest_folders},
};
use walrus_broker::{
    INTERNAL_TOPICS, TRANSACTIONS_TOPIC,
    backup::{common::propose, contents, placed},
    bucket::{BucketFailure, claims},
    node_events,
};
use walrus_bucket::{Bucket, BucketError};
use walrus_config::{Rules, Tls};
use walrus_metadata::{
    BucketChange, BucketRefusal, Command, Feature, Metadata, ReadOnly, Restore, Topic,
    recovery::PRODUCER_JUMP,
    schemas::{ID_JUMP, SchemaChange},
    security::{Change, Security},
};
use walrus_types::{ClusterId, Epoch, ProducerId, TimestampMs, time::Span};

use super::{
    adopt::{adopt, only_plan, record_states},
    check,
    effects::Copy,
    survey::{Survey, Terms, newest_snapshot},
};
use crate::{
    Operator,
    bucket::tasks::{Failed, Task},
};

/// A cluster whose last sign of life is younger may still run.
const ALIVE_MS: i64 = 300_000;

/// See `TaskRequest::Restore`.
#[expect(clippy::struct_excessive_bools, reason = "the flags of a command")]
pub(super) struct Wanted {
    pub(super) cluster: Option<String>,
    pub(super) at: Option<TimestampMs>,
    pub(super) verify: bool,
    pub(super) take_over: bool,
    pub(super) hold_ms: u64,
    pub(super) read_only: bool,
    pub(super) only_plan: bool,
}

pub(super) async fn run(
    operator: &Arc<Operator>,
    task: &Task,
    url: &str,
    wanted: Wanted,
) -> Result<(), Failed> {
    if !wanted.only_plan {
        check_empty(operator)?;
    }
    let bucket = operator.broker.bucket.open(url.parse()?)?;
    let source = source(&bucket, wanted.cluster.as_deref()).await?;
    if !wanted.take_over
        && !wanted.read_only
        && let Some(ago) = last_sign_of_life(operator, &bucket, source).await?
    {
        let why = format!("cluster {source} wrote to the bucket {ago} ago, and may still run");
        if !wanted.only_plan {
            let next = "make sure that it is gone, then add --take-over: it stops using the bucket";
            return Err(Failed::new(Code::Refused, why, next));
        }
        task.note(format!("The restore needs --take-over: {why}."));
    }
    let snapshot = newest_snapshot(task, &bucket, source, wanted.at, |_| true).await?;
    let snapshot = snapshot.ok_or_else(|| {
        Failed::new(
            Code::NotFound,
            format!("cluster {source} has no intact snapshot"),
            "check the URL",
        )
    })?;
    warn_if_open(operator, task, snapshot.0.security(), wanted.only_plan);
    let left_out: &[&str] = if wanted.read_only { &INTERNAL_TOPICS } else { &[TRANSACTIONS_TOPIC] };
    let is_wanted = |topic: &Topic| !left_out.contains(&&*topic.name);
    let terms = Terms { at: wanted.at, verified: wanted.verify, without_tails: wanted.read_only };
    let survey = Survey::take(task, &bucket, snapshot, terms, is_wanted).await?;
    if wanted.only_plan {
        return Ok(only_plan(&operator.broker, task, &survey, &Copy::Restore).await?);
    }
    if wanted.read_only {
        let read_only = ReadOnly { source, follows: wanted.at.is_none() };
        serve(operator, task, survey, read_only).await?;
    } else {
        check::try_nodes(operator, task, &bucket).await?;
        carry_out(operator, task, survey, wanted.hold_ms).await?;
        record_states(&operator.broker, task, |_| true).await;
    }
    let what = format!("an operator restored cluster {source} from {}", bucket.url());
    tracing::info!("{what}");
    node_events::add_own(&operator.broker, Severity::Info, what);
    Ok(())
}

/// Users and ACLs are in the bucket, but the flags that apply them are not.
fn warn_if_open(operator: &Operator, task: &Task, source: &Security, only_plan: bool) {
    let config = &operator.broker.config;
    let lacks = if source.users().values().any(|user| !user.credentials.is_empty())
        && !config.security.login.are_required()
    {
        "users, but this node needs no login"
    } else if !source.rules().is_empty() && config.rules() != Rules::Applied {
        "ACLs, but this node applies none"
    } else if !source.is_empty() && config.security.tls() != Tls::Required {
        "users or tokens, but this node needs no TLS, so anybody can use its admin port"
    } else {
        return;
    };
    let what = format!(
        "the cluster in the bucket has {lacks}; to protect its records, start the nodes with --tls-dir and --login"
    );
    task.note(format!("WARNING: {what}."));
    if !only_plan {
        tracing::warn!("{what}");
        node_events::add_own(&operator.broker, Severity::Warn, what);
    }
}

/// Before the restore, so that no revoked certificate ever reads its records.
async fn revoke(operator: &Operator, source: &Security) -> Result<(), BucketFailure> {
    let mut changes: Vec<_> = source
        .revoked()
        .iter()
        .map(|revoked| Ok(Change::SetRevoked(revoked.clone(), true)))
        .collect();
    operator.frontend.change_security(&mut changes).await;
    changes
        .into_iter()
        .try_for_each(|result| result.map(drop).map_err(|why| BucketFailure::local(why.message)))
}

/// The format of a restore has no place for them.
async fn configure_groups(operator: &Operator, source: &Metadata) -> Result<(), BucketFailure> {
    for (group, configs) in source.group_configs() {
        let changes = configs.iter().map(|(key, value)| (key.clone(), Some(value.clone())));
        let command = Command::SetGroupConfigs(group.clone(), changes.collect());
        operator
            .frontend
            .carry_out(&command)
            .await
            .map_err(|why| BucketFailure::local(why.message))?;
    }
    Ok(())
}

/// Records may be newer than the snapshot, and an unknown id is better than a wrong schema.
async fn copy_schemas(
    operator: &Operator,
    source: &Metadata,
    jumps: i32,
) -> Result<(), BucketFailure> {
    let own = operator.broker.metadata();
    let theirs = source.schemas();
    let skip = SchemaChange::Skip(theirs.id_max().saturating_add(ID_JUMP.saturating_mul(jumps)));
    let skip = own.features().allows(Feature::Schemas).then_some(skip);
    let changes = skip.into_iter().chain(own.schemas().lacks(theirs)).collect();
    operator.broker.change_schemas(changes).await.map_err(BucketFailure::local)
}

fn check_empty(operator: &Operator) -> Result<(), BucketFailure> {
    let metadata = operator.broker.metadata();
    if let Some(topic) = metadata.topics().next() {
        return Err(BucketRefusal::HasTopics { example: topic.name.to_string() }.into());
    }
    metadata
        .bucket()
        .map_or(Ok(()), |bucket| Err(BucketRefusal::HasOne { url: bucket.url.clone() }.into()))
}

/// The cluster that was named, or the only one that no other has taken over.
async fn source(bucket: &Bucket, named: Option<&str>) -> Result<ClusterId, Failed> {
    let mut folders = Vec::new();
    for folder in bucket.folders().await?.iter().filter_map(|name| ClusterId::parse(name)) {
        if !contents::snapshots(bucket, folder).await?.is_empty() {
            folders.push((folder, owner_of(bucket, folder).await?));
        }
    }
    let all: Vec<_> = folders.iter().map(|(folder, _)| folder.to_string()).collect();
    let found = match named {
        Some(named) if all.iter().any(|folder| folder == named) => ClusterId::parse(named),
        Some(_) => None,
        None => <[ClusterId; 1]>::try_from(newest_folders(&folders)).ok().map(|[only]| only),
    };
    found.ok_or_else(|| match all[..] {
        [] => Failed::new(
            Code::NotFound,
            format!("{} has no cluster", bucket.url()),
            "use the same URL as in walrusctl bucket add",
        ),
        _ => Failed::new(
            Code::NotFound,
            format!("{} has these clusters: {}", bucket.url(), all.join(", ")),
            "choose one with --cluster",
        ),
    })
}

/// The cluster with the highest claim of a folder. A damaged claim stops its owner too, so it need
/// not stop a restore.
async fn owner_of(bucket: &Bucket, folder: ClusterId) -> Result<Option<ClusterId>, BucketFailure> {
    match claims::highest(bucket, folder).await {
        Ok(claim) => Ok(claim.map(|claim| claim.owner)),
        Err(BucketFailure::Damaged { .. }) => Ok(None),
        Err(why) => Err(why),
    }
}

/// How long ago the source, or the cluster that has taken it over, wrote, if that is recent.
async fn last_sign_of_life(
    operator: &Operator,
    bucket: &Bucket,
    source: ClusterId,
) -> Result<Option<Span>, BucketFailure> {
    let owner = owner_of(bucket, source).await?.unwrap_or(source);
    let at = match bucket.head(&names::alive(owner)).await {
        Err(BucketError::NotFound(_)) => return Ok(None),
        other => other?.at,
    };
    let ago_ms = operator.broker.clock.now().0.saturating_sub(at.0).max(0);
    Ok((ago_ms < ALIVE_MS).then(|| Span(ago_ms.unsigned_abs())))
}

async fn carry_out(
    operator: &Operator,
    task: &Task,
    survey: Survey,
    hold_ms: u64,
) -> Result<(), BucketFailure> {
    let me = operator.broker.identity.cluster;
    let snapshot = Arc::clone(&survey.snapshot);
    let mut folders = snapshot.bucket().ok_or(BucketFailure::NoBucket)?.folders.clone();
    // Every restore from the source has taken a claim, and its clients have seen its epochs.
    let mut restores = 0;
    for folder in &folders {
        restores = claims::take(&survey.reader.bucket, *folder, me).await?.saturating_sub(1).max(1);
    }
    claims::take(&survey.reader.bucket, me, me).await?;
    folders.push(me);
    let hold_until =
        Some(TimestampMs(operator.broker.clock.now().0.saturating_add_unsigned(hold_ms)));
    let url = survey.reader.bucket.url().to_string();
    let bucket = walrus_metadata::Bucket { url, folders, hold_until, read_only: None };
    let jumps = i32::try_from(restores).unwrap_or(i32::MAX);
    // The numbers of folders are used again after a bucket is removed.
    let is_used = |number: u8| {
        snapshot
            .partitions()
            .flat_map(|(_, chain)| chain.inherited())
            .any(|cut| cut.restore == number)
    };
    let restore = (bucket.own_number()..=u8::MAX).find(|number| !is_used(*number));
    let restore =
        restore.ok_or_else(|| BucketFailure::local("the cluster was restored 255 times"))?;
    let how = Adoption { restore, jumps };
    let same = |topic: &Topic| (topic.id, topic.name.to_string());
    let topics =
        adopt(&operator.broker, task, (survey, &Copy::Restore), (how, bucket.own_number()), same)
            .await?;
    task.step("changing the metadata", 0);
    revoke(operator, snapshot.security()).await?;
    configure_groups(operator, &snapshot).await?;
    copy_schemas(operator, &snapshot, jumps).await?;
    let next_producer =
        snapshot.next_producer().0.saturating_add(PRODUCER_JUMP.saturating_mul(jumps.into()));
    let restore = Restore {
        bucket,
        topics,
        configs: snapshot.cluster_configs().clone(),
        security: (**snapshot.security()).clone(),
        quotas: snapshot.quotas().clone(),
        next_producer: ProducerId(next_producer),
        epoch_floor: how.epoch_after(snapshot.epoch_after_all()),
    };
    // The new metadata needs as much memory again.
    drop(snapshot);
    propose(&operator.broker, BucketChange::Restore(Box::new(restore))).await
}

/// Makes this cluster a read-only one. It keeps its own users, rules and quotas.
async fn serve(
    operator: &Operator,
    task: &Task,
    survey: Survey,
    read_only: ReadOnly,
) -> Result<(), BucketFailure> {
    let mut folders = survey.snapshot.bucket().ok_or(BucketFailure::NoBucket)?.folders.clone();
    folders.push(operator.broker.identity.cluster);
    let url = survey.reader.bucket.url().to_string();
    let read_only = Some(read_only);
    let bucket = walrus_metadata::Bucket { url, folders, hold_until: None, read_only };
    let how = (follow::ADOPTION, 0);
    let same = |topic: &Topic| (topic.id, topic.name.to_string());
    let snapshot = Arc::clone(&survey.snapshot);
    let mut topics = adopt(&operator.broker, task, (survey, &Copy::Restore), how, same).await?;
    for adopted in &mut topics {
        placed::for_reading(&mut adopted.topic);
    }
    task.step("changing the metadata", 0);
    copy_schemas(operator, &snapshot, 0).await?;
    drop(snapshot);
    let own = operator.broker.metadata();
    let restore = Restore {
        bucket,
        topics,
        configs: own.cluster_configs().clone(),
        security: (**own.security()).clone(),
        quotas: own.quotas().clone(),
        next_producer: own.next_producer(),
        epoch_floor: Epoch::FIRST,
    };
    propose(&operator.broker, BucketChange::Restore(Box::new(restore))).await
}

//! Reads the ACLs, quotas and users of a source, and makes those here equal to them.
//! `walrus_link::access` decides what changes.

use walrus_admin_api::{event::Severity, topic::listed};
use walrus_broker::{Broker, node_events};
use walrus_config::access::{quotas, rules_of_kafka};
use walrus_frontend::{Refusal, api::manage};
use walrus_kafka_client::ResponseError;
use walrus_link::{
    access::{Access, Copied, Following},
    report::Document,
};
use walrus_metadata::{Command, link::SiteRole};
use walrus_types::limits::CHANGES_PER_COMMAND_MAX;

use crate::{
    role,
    source::{Contact, Halt, Source},
    state::Links,
};

/// The changes in one command. With the longest names it stays below two megabytes.
const CHANGES_MAX: usize = CHANGES_PER_COMMAND_MAX / 4;

/// The access of a source.
#[derive(Debug, Default)]
pub struct Read {
    pub access: Access,
    /// A sentence for each ACL or quota that Walrus cannot express.
    pub left_out: Vec<String>,
    /// See [`Following::warnings`].
    pub warnings: Vec<String>,
}

/// Makes a standby follow its source. Returns a sentence for each difference that stays.
pub async fn copy(links: &Links, source: &Source) -> Result<Vec<String>, Halt> {
    let is_standby = || role::of(links, source) == Some(SiteRole::Standby);
    if source.settings.access == Copied::default() || !is_standby() {
        return Ok(Vec::new());
    }
    // A copy that has read earlier must not write later, or it would undo a revocation.
    let _exclusive = links.access_copied.lock().await;
    let broker = &links.broker;
    let following = plan(broker, source).await?;
    let removed = listed(following.removals(), "");
    let Following { security, quotas, left_out, .. } = following;
    let of_security = security.iter().flat_map(|step| step.chunks(CHANGES_MAX));
    let of_security = of_security.map(|changes| Command::ChangeSecurity(changes.to_vec()));
    let of_quotas = quotas.chunks(CHANGES_MAX).map(|sets| Command::SetQuotas(sets.to_vec()));
    let commands: Vec<Command> = of_security.chain(of_quotas).collect();
    for command in commands {
        if !is_standby() {
            return Ok(left_out);
        }
        manage::accepted(broker.raft.propose(&command).await.map_err(Refusal::from)?)?;
    }
    if !removed.is_empty() {
        let message = format!("link {} has removed what its source lacks: {removed}", source.name);
        node_events::add_own(broker, Severity::Info, message);
    }
    Ok(left_out)
}

/// What a copy would change now.
pub async fn plan(broker: &Broker, source: &Source) -> Result<Following, Halt> {
    let copied = source.settings.access;
    let contact = source.contact(broker).await?;
    let document = if copied.users { Document::AccessWithKeys } else { Document::Access };
    let theirs = read(&contact, document, copied).await;
    let theirs = theirs.map_err(|why| Halt::Other(format!("the access of the source: {why}")))?;
    let super_users = &broker.settings().config.security.super_users;
    let mut following = Access::of(&broker.metadata()).follow(&theirs.access, copied, super_users);
    following.left_out.splice(..0, theirs.left_out);
    following.warnings = theirs.warnings;
    Ok(following)
}

/// Reads the `document` of a Walrus cluster. Of any other source it reads the `wanted` parts.
pub async fn read(contact: &Contact, document: Document, wanted: Copied) -> Result<Read, Halt> {
    if let Some(access) = contact.document(document).await? {
        return Ok(Read { access, ..Read::default() });
    }
    let access = Access { is_from_kafka: true, ..Access::default() };
    let mut read = Read { access, ..Read::default() };
    if wanted.acls {
        let acls = match contact.client.acls().await {
            // Its clients may do everything, so an empty list would be the wrong copy.
            Err(why) if why.code() == Some(ResponseError::SecurityDisabled) => {
                return Err(Halt::Other("it applies no ACLs".to_owned()));
            }
            other => other?,
        };
        let copied = rules_of_kafka(acls);
        read.access.rules = copied.rules;
        read.left_out = copied.left_out;
        read.warnings = copied.warnings;
        let why = "ACLs for subjects, including denials, which Kafka's protocol does not show";
        read.left_out.push(why.to_owned());
    }
    if wanted.quotas {
        add_quotas(contact, &mut read).await?;
    }
    Ok(read)
}

async fn add_quotas(contact: &Contact, read: &mut Read) -> Result<(), Halt> {
    for quota in contact.client.quotas().await? {
        for (name, value) in quota.limits {
            let values = [(name.clone(), Some(value))].into();
            match quotas(&quota.entity, &values) {
                Ok(set) => {
                    let rates =
                        set.changes.iter().filter_map(|(kind, rate)| Some((*kind, (*rate)?)));
                    read.access.quotas.push((set.entity.clone(), rates.collect()));
                }
                Err(why) => {
                    let entity = quota.entity.flags();
                    read.left_out.push(format!("the quota {name} of {entity}: {why}"));
                }
            }
        }
    }
    Ok(())
}

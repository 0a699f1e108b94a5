//! What plans say about the ACLs, quotas and users that a link overwrites.

use walrus_admin_api::{ApiError, finding::count};
use walrus_link::{access::Copied, settings::Settings};
use walrus_links::{access, role, source::Source, survey::survey};
use walrus_metadata::{Metadata, link::SiteRole};

use super::requests::{DIFFERENCES_MAX, Planner};

impl Planner<'_> {
    /// Says what a new value of the setting `access` means. Fails if the source does not show it.
    pub(super) async fn describe_access(&mut self, source: &Source) -> Result<(), ApiError> {
        let broker = &self.operator.broker;
        let contact = source.contact(broker).await?;
        let survey = survey(broker, source, &contact).await?;
        let back = contact.link_back(broker).await?;
        let sites = role::inquire(broker, self.metadata, source, &survey, back.as_ref()).await?;
        if sites.settled() == Some(SiteRole::Standby) {
            return self.describe_overwriting(source).await;
        }
        // The permission to read it must not be found missing in the middle of a switch.
        self.plan.warnings.extend(access::plan(broker, source).await?.warnings);
        let until = match (sites.settled(), sites.first_role()) {
            (Some(_), _) => "this cluster is the active site until you demote it",
            (None, Some(_)) => {
                "this cluster may be in use, so it becomes the standby only by walrusctl link demote"
            }
            (None, None) => "neither cluster has a topic that shows which one is the standby",
        };
        self.add_effect(format!("it copies no access yet: {until}"));
        Ok(())
    }

    /// Says what the link changes when this cluster follows the access of its source.
    pub(super) async fn describe_overwriting(&mut self, source: &Source) -> Result<(), ApiError> {
        let following = access::plan(&self.operator.broker, source).await?;
        let changes = following.security.iter().flatten().count() + following.quotas.len();
        self.add_effect(format!(
            "as the standby, this cluster gets the {} of the source every 5 s; now that is {}",
            source.settings.access,
            count(changes, "change"),
        ));
        self.plan.warnings.extend(following.warnings.iter().cloned());
        let removals = following.removals().map(|what| format!("it removes {what}"));
        let left_out = following.left_out.iter().map(|what| format!("it leaves out {what}"));
        let mut sentences = removals.chain(left_out);
        self.plan.effects.extend(sentences.by_ref().take(DIFFERENCES_MAX));
        let others = sentences.count();
        if others > 0 {
            self.add_effect(format!("and {others} more: walrusctl link compare {}", source.name));
        }
        Ok(())
    }
}

/// The warnings for edits that lead from `before` to `after`, and that concern a link's access.
pub(crate) fn effects_of_edits(before: &Metadata, after: &Metadata) -> Vec<String> {
    let mut effects = Vec::new();
    for (name, link) in &after.links().by_name {
        let copied = Settings::of(&link.settings).access;
        let old = before.link(name).map(|link| Settings::of(&link.settings).access);
        if copied != Copied::default() && old != Some(copied) {
            effects.push(format!(
                "while this cluster is the standby, link {name} replaces its {copied} by those of \
                 the source; walrusctl link compare {name} lists the differences"
            ));
        }
        let is_undone = (copied.acls && before.security().rules() != after.security().rules())
            || (copied.users && before.security().users() != after.security().users())
            || (copied.quotas && before.quotas() != after.quotas());
        if is_undone && link.role.is_some_and(|role| role != SiteRole::Active) {
            effects.push(format!(
                "this cluster is a standby, so link {name} undoes the change within seconds, \
                 unless it is about an administrator; make it at the active site"
            ));
        }
    }
    effects
}

//! A planned switch to a standby that lacks the older records, and the switch back. The checker
//! wants every record at the end, so the run's cluster must keep its history while it is a mirror.

use std::{collections::BTreeMap, fs, time::Duration};

use walrus_admin_api::link::{LinkAction, LinkList, LinkPlan, LinkRequest};
use walrus_admin_client::Client;
use walrus_playbook::witnessed::Position;

use super::{
    scene::Scene,
    witness::{Halt, Witness},
};
use crate::{act::retry::eventually, admin::repeated, error::Error, local::Node, login, mirror};

const ROUTE: &str = "/v1/links";
const ANSWER_MAX: Duration = Duration::from_secs(15);
const REPLICAS: u8 = 3;
/// No record is that new, so a link that copies from this time begins at the end of the partition.
const FUTURE: &str = "2200-01-01T00:00:00Z";

/// The link of one of the two clusters. It has the name of its topic.
struct Link<'a> {
    admin: &'a Client,
    topic: &'a str,
}

pub(super) async fn there_and_back(scene: &Scene<'_>) -> Result<(), Halt> {
    scene.create(REPLICAS, BTreeMap::new()).await?;
    let name = format!("{}-source", scene.topic);
    let standby =
        mirror::start_source(&mut *scene.run.cluster.local()?.lock().await, &name).await?;
    let here = Link { admin: scene.admin, topic: &scene.topic };
    here.create(&standby.setup.addresses.client.to_string(), BTreeMap::new()).await?;
    let done = travel(scene, &here, &standby).await;
    // The link is deleted whatever the result is.
    let deleted = here.send(LinkAction::Delete, Vec::new()).await;
    done?;
    Ok(deleted.map(drop)?)
}

async fn travel(scene: &Scene<'_>, here: &Link<'_>, standby: &Node) -> Result<(), Halt> {
    let mut witness = Witness::start(scene)?;
    witness.prepare().await?;
    witness.end_transactions().await?;
    witness.write().await?;

    let admin = Client::new(vec![standby.admin()], ANSWER_MAX);
    let there = Link { admin: &admin, topic: &scene.topic };
    let mut settings = BTreeMap::from([("from".to_owned(), FUTURE.to_owned())]);
    if let Some(password) = &scene.run.cluster.password {
        let path = standby.setup.data_dir.with_file_name("login.properties");
        fs::write(&path, login::for_link(password))
            .map_err(|why| Error::failed("cannot write the login of the standby", why))?;
        settings.insert("source-config".to_owned(), path.display().to_string());
    }
    there.create(&scene.run.cluster.bootstrap.join(","), settings).await?;
    there.until_mirror(true).await?;
    witness.write().await?;

    here.demote().await?;
    there.promote().await?;
    let mut abroad = Witness::at_source(scene, standby)?;
    abroad.write().await?;
    abroad.finish()?;
    there.demote().await?;
    here.promote().await?;
    scene.act.took_effect(format!("{} is back from a standby with less history", scene.topic));

    witness.write_again().await?;
    witness.catch_up(Position::Early).await?;
    witness.read_back().await
}

impl Link<'_> {
    async fn create(
        &self,
        source: &str,
        mut settings: BTreeMap<String, String>,
    ) -> Result<(), Error> {
        settings.insert("source".to_owned(), source.to_owned());
        settings.insert("topics".to_owned(), self.topic.to_owned());
        let action = LinkAction::Create { settings };
        eventually(async || self.send(action.clone(), Vec::new()).await).await?;
        Ok(())
    }

    async fn demote(&self) -> Result<(), Error> {
        self.carry_out(LinkAction::Demote).await?;
        self.until_mirror(true).await
    }

    async fn promote(&self) -> Result<(), Error> {
        self.carry_out(LinkAction::Promote { quiet_ms: 0 }).await?;
        self.until_mirror(false).await
    }

    /// Repeats a request for the topic until it has nothing left to wait for.
    async fn carry_out(&self, action: LinkAction) -> Result<(), Error> {
        eventually(async || {
            let plan = self.send(action.clone(), vec![self.topic.to_owned()]).await?;
            if plan.is_done {
                return Ok(());
            }
            let what = format!("the switch of {} does not finish", self.topic);
            Err(Error::failed(what, format_args!("it waits for {}", plan.waits_for.join("; "))))
        })
        .await
    }

    /// Waits until the partition is a mirror, or until it is none.
    async fn until_mirror(&self, is_mirror: bool) -> Result<(), Error> {
        eventually(async || {
            let links: LinkList = self.admin.get(ROUTE).await?;
            let link = links.items.iter().find(|link| link.link == self.topic);
            let partition = link.and_then(|link| link.topics.first()?.partitions.first());
            if partition.is_some_and(|partition| partition.is_mirror == is_mirror) {
                return Ok(());
            }
            let what = format!("{} does not change its writer", self.topic);
            Err(Error::failed(what, format_args!("the link reports {partition:?}")))
        })
        .await
    }

    async fn send(&self, action: LinkAction, topics: Vec<String>) -> Result<LinkPlan, Error> {
        let request = LinkRequest::new(self.topic.to_owned(), action, topics);
        Ok(repeated(async || self.admin.send(ROUTE, &request).await).await?)
    }
}

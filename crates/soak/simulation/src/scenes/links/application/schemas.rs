//! The schema ids that the sites have given out, and what their writers meant by them.
//!
//! All requests go to the registry's own port, as those of serializers do.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::{Value, json};
use walrus_admin_client::Method;
use walrus_schema_client::{Error, Registry};

use crate::{
    clients::Record,
    outcome::{Failure, Rule},
    scenario::Topic,
    scenes::links::{link::registry_url, site::Site},
};

/// The status with which a registry rejects a change while it follows another one.
const READ_ONLY: u16 = 422;

#[derive(Debug, Default)]
pub(super) struct Ids {
    by_number: BTreeMap<i32, Meaning>,
    is_outage: bool,
}

#[derive(Debug)]
struct Meaning {
    schema: Value,
    /// The only site that must know the id, until the failback has ended.
    private_to: Option<String>,
}

#[derive(Deserialize)]
struct Registered {
    id: i32,
}

#[derive(Deserialize)]
struct Served {
    schema: String,
}

impl Ids {
    /// Registers a schema for the values of a topic, and returns its id.
    pub(super) async fn register(
        &mut self,
        site: &Site,
        topic: &Topic,
        number: u8,
    ) -> Result<i32, Failure> {
        let schema = schema_of(&topic.name, number);
        let attempt =
            async || post(site, &topic.name, &schema).await.map_err(|why| why.to_string());
        let id = site.until(&format!("has registered {schema}"), attempt).await?;
        let private_to = self.is_outage.then(|| site.name.clone());
        let meaning = Meaning { schema: schema.clone(), private_to };
        let earlier = &self.by_number.entry(id).or_insert(meaning).schema;
        if *earlier != schema {
            let what =
                format!("{} gives the id {id} to {schema}, but it means {earlier}", site.name);
            return Err(Rule::SchemasKeepMeaning.broken(what));
        }
        Ok(id)
    }

    /// New ids may stay unknown to the other site from now on.
    pub(super) const fn begin_outage(&mut self) {
        self.is_outage = true;
    }

    /// Both sites must know all ids from now on.
    pub(super) fn end_outage(&mut self) {
        self.is_outage = false;
        for meaning in self.by_number.values_mut() {
            meaning.private_to = None;
        }
    }

    /// The site resolves the id in each of these records to the schema of its writer.
    pub(super) async fn check_records(
        &self,
        site: &Site,
        records: &[Record],
    ) -> Result<(), Failure> {
        let mut ids = BTreeSet::new();
        for record in records {
            let tag = record.value.as_ref().and_then(|value| value.first_chunk::<5>());
            let [_magic, id @ ..] = *tag.expect("the checker has compared the value");
            ids.insert(i32::from_be_bytes(id));
        }
        for id in ids {
            self.check(site, id).await?;
        }
        site.run.count("links: records whose schema was checked", records.len() as u64);
        Ok(())
    }

    /// The same for all ids, which include those of the records that a rewind has saved.
    pub(super) async fn check_all(&self, site: &Site) -> Result<(), Failure> {
        for id in self.by_number.keys() {
            self.check(site, *id).await?;
        }
        Ok(())
    }

    async fn check(&self, site: &Site, id: i32) -> Result<(), Failure> {
        let Meaning { schema: meant, private_to } = &self.by_number[&id];
        let path = format!("/schemas/ids/{id}");
        let attempt =
            async || registry(site).find::<Served>(&path).await.map_err(|why| why.to_string());
        let what = match site.until(&format!("has looked up the id {id}"), attempt).await? {
            Some(Served { schema }) => {
                if serde_json::from_str::<Value>(&schema).is_ok_and(|served| served == *meant) {
                    return Ok(());
                }
                format!("takes the id {id} for {schema}")
            }
            None if private_to.as_ref().is_some_and(|owner| *owner != site.name) => {
                site.run.count("links: ids that a site lacks during an outage", 1);
                return Ok(());
            }
            None => format!("does not know the id {id}"),
        };
        let what = format!("{} {what}, but its writer meant {meant}", site.name);
        Err(Rule::SchemasKeepMeaning.broken(what))
    }
}

/// A standby registers no schema, so that the versions of a subject have one writer.
pub(super) async fn check_read_only(standby: &Site) -> Result<(), Failure> {
    const TOPIC: &str = "strays";
    let schema = schema_of(TOPIC, 0);
    let attempt = async || match post(standby, TOPIC, &schema).await {
        Ok(id) => Ok(Some(id)),
        Err(Error::Refused { status: READ_ONLY, .. }) => Ok(None),
        Err(why) => Err(why.to_string()),
    };
    let Some(id) = standby.until("has answered a registration", attempt).await? else {
        return Ok(());
    };
    let what = format!("{} is the standby, but has registered a schema as id {id}", standby.name);
    Err(Rule::SchemasKeepMeaning.broken(what))
}

/// All these schemas are compatible, and each gives the one string of a record another name.
fn schema_of(topic: &str, number: u8) -> Value {
    let field = json!({ "name": format!("text_{number}"), "type": "string", "default": "" });
    json!({ "type": "record", "name": topic, "fields": [field] })
}

async fn post(site: &Site, topic: &str, schema: &Value) -> Result<i32, Error> {
    let path = format!("/subjects/{topic}-value/versions");
    let body = json!({ "schema": schema.to_string() });
    let registered: Registered = registry(site).send(Method::POST, &path, Some(body)).await?;
    Ok(registered.id)
}

/// The registry of a drawn node.
fn registry(site: &Site) -> Registry {
    let nodes = site.cluster.nodes();
    let node = &nodes[site.run.world.new_random().index(nodes.len())];
    Registry::at(&registry_url(node), None).expect("the URL of a node is valid")
}

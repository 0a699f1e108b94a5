//! `walrusctl schema list`, `get` and `diff`.

use std::collections::BTreeSet;

use serde::Serialize;
use walrus_admin_api::{Kind, escape, printable_lines, schema::SchemaVersion};
use walrus_schema_client::{Label, Registry};

use crate::{
    cli::Versioned,
    failure::Failure,
    out::{Console, Flush, table},
    progress::Progress,
};

/// A longer list takes long enough for a progress line.
const QUIET_MAX: usize = 100;

#[derive(Debug, Serialize)]
pub(super) struct SchemaList {
    pub items: Vec<Label>,
}

#[derive(Debug, Serialize)]
struct Shown {
    subject: String,
    #[serde(flatten)]
    schema: SchemaVersion,
    #[serde(skip)]
    pretty: String,
}

#[derive(Debug, Serialize)]
struct Diff {
    diff: String,
}

impl Kind for SchemaList {
    const KIND: &'static str = "SchemaList";
}

impl Kind for Shown {
    const KIND: &'static str = "Schema";
}

impl Kind for Diff {
    const KIND: &'static str = "SchemaDiff";
}

impl SchemaList {
    pub(super) async fn of(
        registry: &Registry,
        console: &Console,
        all: Vec<Versioned>,
    ) -> Result<Self, Failure> {
        let mut items = Vec::new();
        let mut progress = Progress::new(console, "reading schemas", all.len() as u64);
        for Versioned { subject, version } in all {
            let SchemaVersion { id, format, version, .. } =
                registry.version(&subject, version).await?;
            items.push(Label {
                id: id.unwrap_or_default(),
                format,
                subject: Some(subject),
                version: Some(version),
            });
            if items.len() > QUIET_MAX {
                progress.at(items.len() as u64, "");
            }
        }
        Ok(Self { items })
    }

    pub(super) fn text(&self) -> String {
        let row = |it: &Label| {
            vec![
                it.subject.clone().unwrap_or_default(),
                crate::out::list(it.version),
                it.id.to_string(),
                it.format.clone(),
            ]
        };
        let head = [
            ("SUBJECT", Flush::Left),
            ("VERSION", Flush::Right),
            ("ID", Flush::Right),
            ("TYPE", Flush::Left),
        ];
        table(&head, &self.items.iter().map(row).collect::<Vec<_>>())
    }
}

pub(super) async fn versions(
    registry: &Registry,
    subject: &str,
    with_deleted: bool,
) -> Result<Vec<Versioned>, Failure> {
    let all: BTreeSet<i32> = registry
        .get(&format!("/subjects/{}/versions?deleted={with_deleted}", escape(subject)))
        .await?;
    Ok(all
        .into_iter()
        .map(|it| Versioned { subject: subject.to_owned(), version: Some(it) })
        .collect())
}

pub(super) async fn list(
    registry: &Registry,
    console: &Console,
    subject: Option<String>,
) -> Result<(), Failure> {
    let all = match subject {
        Some(subject) => versions(registry, &subject, false).await?,
        None => registry
            .get::<BTreeSet<_>>("/subjects")
            .await?
            .into_iter()
            .map(|subject| Versioned { subject, version: None })
            .collect(),
    };
    console.show(&SchemaList::of(registry, console, all).await?, SchemaList::text)
}

pub(super) async fn get(
    registry: &Registry,
    console: &Console,
    which: &Versioned,
) -> Result<(), Failure> {
    console.show(&read(registry, which).await?, |it| printable_lines(&it.pretty).into_owned())
}

pub(super) async fn diff(
    registry: &Registry,
    console: &Console,
    first: Versioned,
    second: Option<Versioned>,
) -> Result<(), Failure> {
    let new = read(registry, second.as_ref().unwrap_or(&first)).await?;
    let old = match second {
        Some(_) => Some(first),
        None => versions(registry, &first.subject, false)
            .await?
            .into_iter()
            .rfind(|it| it.version < Some(new.schema.version)),
    };
    let side = |Shown { subject, schema, mut pretty }: Shown| {
        pretty.extend(
            schema
                .references
                .iter()
                .map(|it| format!("reference {}={}@{}\n", it.name, it.subject, it.version)),
        );
        pretty.extend(schema.metadata.iter().chain(&schema.rules).map(|it| format!("{it}\n")));
        (format!("{subject}@{}", schema.version), pretty)
    };
    let old = if let Some(old) = old {
        side(read(registry, &old).await?)
    } else {
        ("nothing".to_owned(), String::new())
    };
    let new = side(new);
    let diff = similar::TextDiff::from_lines(&old.1, &new.1)
        .unified_diff()
        .header(&old.0, &new.0)
        .to_string();
    console.show(&Diff { diff }, |it| printable_lines(&it.diff).into_owned())
}

async fn read(
    registry: &Registry,
    Versioned { subject, version }: &Versioned,
) -> Result<Shown, Failure> {
    let schema = registry.version(subject, *version).await?;
    Ok(Shown {
        subject: subject.clone(),
        pretty: walrus_schema_client::pretty(&schema.schema),
        schema,
    })
}

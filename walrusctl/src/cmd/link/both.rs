//! Reads a partition of both clusters as a consumer does, and compares the records.

use std::{
    collections::VecDeque,
    ops::Range,
    path::{Path, PathBuf},
};

use futures::future::try_join;
use walrus_admin_api::link::LinkStatus;
use walrus_kafka_client::{At, Client, Error, Fetched, Isolation, Limits};
use walrus_link::{
    compare::{self, Comparison, Difference, Entry},
    settings::Settings,
    whole_batches,
};
use walrus_types::Offset;

use crate::{
    cli::{Bootstrap, SourceLogin},
    cmd::kafka,
    failure::{Exit, Failure},
};

const FETCH_BYTES_MAX: i32 = 4 << 20;

/// A client of the source, with the id of that cluster and its topics.
pub(super) async fn connect(
    addresses: &str,
    file: Option<&Path>,
) -> Result<(Client, String, Vec<walrus_kafka_client::Topic>), Failure> {
    let next = "check the address, and TLS and login in the file of --source-config";
    let client = Client::of_source(addresses, file, Limits::default())
        .map_err(|why| Failure::new(Exit::Usage, "cannot connect to the source", why).next(next))?;
    let (cluster, topics) = client.cluster().await.map_err(|why| Failure::from(why).next(next))?;
    Ok((client, cluster, topics))
}

pub(super) async fn source_of(link: &LinkStatus, login: &SourceLogin) -> Result<Client, Failure> {
    let Settings { source, source_config, .. } = Settings::of(&link.settings);
    let (client, cluster, _) = connect(
        &source,
        login.source_config.clone().or(source_config.map(PathBuf::from)).as_deref(),
    )
    .await?;
    if link.cluster.as_ref().is_some_and(|pinned| *pinned != cluster) {
        return Err(Failure::new(
            Exit::Refused,
            format!("{source} is not the source of the link"),
            format!("it is cluster {cluster}"),
        ));
    }
    Ok(client)
}

#[derive(Debug)]
pub(super) struct Both {
    pub source: Client,
    pub here: Client,
}

pub(super) type Place<'a> = (&'a str, i32);

impl Both {
    pub(super) async fn of(
        admin: &walrus_admin_client::Client,
        link: &LinkStatus,
        login: &SourceLogin,
    ) -> Result<Self, Failure> {
        Ok(Self {
            source: source_of(link, login).await?,
            here: kafka::connect(admin, &Bootstrap::default()).await?,
        })
    }

    /// Of the source and of this cluster.
    pub(super) async fn offsets(
        &self,
        (topic, index): Place<'_>,
        at: At,
    ) -> Result<(Offset, Offset), Error> {
        try_join(self.source.offset(topic, index, at), self.here.offset(topic, index, at)).await
    }

    pub(super) async fn is_compacted(&self, topic: &str) -> Result<bool, Error> {
        let (theirs, ours) =
            try_join(self.source.topic_configs(topic), self.here.topic_configs(topic)).await?;
        Ok(theirs.iter().chain(&ours).any(|it| {
            it.name == "cleanup.policy"
                && it.value.as_ref().is_some_and(|it| it.contains("compact"))
        }))
    }

    /// The first offset at which the records differ. `passed` gets the number of offsets of each step.
    pub(super) async fn compare(
        &self,
        place: Place<'_>,
        offsets: Range<Offset>,
        isolation: Isolation,
        comparison: &mut Comparison,
        passed: impl Fn(u64),
    ) -> Result<Option<Difference>, Error> {
        let [mut theirs, mut ours] = [&self.source, &self.here]
            .map(|client| Log::new(client, place, offsets.clone(), isolation));
        loop {
            if theirs.entries.is_empty() || ours.entries.is_empty() {
                let before = ours.left.start;
                try_join(theirs.fill(), ours.fill()).await?;
                passed(ours.left.start.since(before));
            }
            match comparison.step([&mut theirs.entries, &mut ours.entries]) {
                Ok(true) => {}
                ended => return Ok(ended.err()),
            }
        }
    }

    /// Leaves out the keys that have records from `from` on, in either cluster.
    pub(super) async fn excuse_later(
        &self,
        place: Place<'_>,
        from: Offset,
        comparison: &mut Comparison,
    ) -> Result<(), Error> {
        for client in [&self.source, &self.here] {
            let mut log = Log::new(
                client,
                place,
                from..client.offset(place.0, place.1, At::Stable).await?,
                Isolation::Committed,
            );
            while !log.left.is_empty() {
                log.fill().await?;
                log.entries.drain(..).for_each(|entry| comparison.later(&entry));
            }
        }
        Ok(())
    }
}

/// Decodes one batch at a time.
struct Log<'a> {
    client: &'a Client,
    place: Place<'a>,
    left: Range<Offset>,
    isolation: Isolation,
    fetched: Fetched,
    entries: VecDeque<Entry>,
}

impl<'a> Log<'a> {
    fn new(
        client: &'a Client,
        place: Place<'a>,
        left: Range<Offset>,
        isolation: Isolation,
    ) -> Self {
        Self {
            client,
            place,
            left,
            isolation,
            fetched: Fetched::default(),
            entries: VecDeque::new(),
        }
    }

    /// Afterwards there are entries, unless the log has ended.
    async fn fill(&mut self) -> Result<(), Error> {
        let place = self.place;
        let mut fetched_at = None;
        let wrong = |why: &dyn ToString| Error::Records {
            about: format!("{}/{}", place.0, place.1),
            why: why.to_string(),
        };
        while self.entries.is_empty() && !self.left.is_empty() {
            let from = self.left.start;
            let bytes = self.fetched.batches.clone();
            let Some(batch @ (header, _)) =
                whole_batches(&bytes, from).next().transpose().map_err(|why| wrong(&why))?
            else {
                if fetched_at.replace(from) == Some(from) {
                    return Err(wrong(&format!("the response has no batch for offset {from}")));
                }
                self.fetched =
                    self.client.fetch(place, from, FETCH_BYTES_MAX, self.isolation).await?;
                continue;
            };
            self.entries =
                compare::entries(batch, from, self.fetched.aborted.contains(&header.base_offset.0))
                    .map_err(|why| wrong(&why))?;
            self.entries.retain(|it| it.offset < self.left.end);
            (self.left.start, self.fetched.batches) =
                (header.end().clamp(from, self.left.end), bytes.slice(header.batch_bytes..));
        }
        Ok(())
    }
}

//! Members of a share group, with the client of `walrusctl`. They accept most records, release or
//! reject some, and hold a few until the lock ends. They go on when the start offset does.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use anyhow::Result;
use tokio::{
    runtime::Builder,
    time::{Instant, sleep},
};
use walrus_checker::entry::{Entry, InQueue};
use walrus_kafka_client::{Client, Delivered, Limits, Security, Verdict, Worker};
use walrus_playbook::{counts, spec::Consume};
use walrus_types::chance::Chance;

use super::{
    journal::Book,
    link::connector,
    reader::age,
    shared::{ASK_AGAIN, METADATA_TIMEOUT, Work},
    tally::CONSUMERS,
    writer::TOMBSTONE_HEADER,
};
use crate::verify::{ValueId, fresh_run};

/// The checker relies on these.
pub(super) const CONFIGS: [(&str, &str); 3] = [
    ("share.auto.offset.reset", "earliest"),
    ("share.delivery.count.limit", "100"),
    ("share.isolation.level", "read_committed"),
];
const RECORDS_MAX: i32 = 50;
const STARTS_EVERY: Duration = Duration::from_millis(500);

struct Member<'a> {
    work: &'a Work,
    r: u64,
    book: Arc<Book>,
    chance: Chance,
    /// When the records were made that it got and the start has not passed.
    made_us: BTreeMap<(i32, i64), u64>,
}

/// The client of `walrusctl`, with the TLS and the login of the other clients.
pub(super) fn client(work: &Work) -> Result<Client> {
    let config = work.cluster.admin()?;
    let login = config
        .get("sasl.username")
        .zip(config.get("sasl.password"))
        .map(|(user, password)| (user.to_owned(), walrus_login::Secret::new(password.to_owned())));
    let security =
        if config.get("sasl.mechanism") == Some("PLAIN") { Security::plain } else { Security::new };
    let limits = Limits { answer: METADATA_TIMEOUT, retry: METADATA_TIMEOUT, ..Limits::default() };
    let bootstrap = work.cluster.bootstrap.split(',').map(str::parse).collect::<Result<_, _>>()?;
    Ok(Client::new(bootstrap, limits).secured(security(connector(&config)?, login)))
}

pub(super) fn run(work: &Work, consume: &Consume, group: &str) -> Result<()> {
    let client = client(work)?;
    let r = fresh_run();
    let book = work.journal.book();
    let mut configs = consume.client_config.clone();
    configs.extend(CONFIGS.map(|(name, value)| (name.to_owned(), value.to_owned())));
    book.note(|t| Entry::Reader {
        t,
        id: r,
        workload: work.name.clone(),
        topic: consume.topic.clone(),
        group: Some(group.to_owned()),
        last: false,
    });
    let mut member = Member { work, r, book, chance: Chance::seeded(r), made_us: BTreeMap::new() };
    Builder::new_current_thread().enable_all().build()?.block_on(async {
        while !work.ending.has_begun() {
            let session = async {
                client.set_group_configs(group, &configs).await?;
                // Until the leaders have them.
                sleep(ASK_AGAIN).await;
                let mut worker = Worker::join(&client, group, &consume.topic).await?;
                let done = member.run(&client, &mut worker, group).await;
                done.and(worker.leave().await.map_err(Into::into))
            };
            if let Err(why) = Box::pin(session).await {
                work.log(&why);
                sleep(ASK_AGAIN).await;
            }
        }
    });
    Ok(())
}

impl Member<'_> {
    async fn run(&mut self, client: &Client, worker: &mut Worker, group: &str) -> Result<()> {
        let work = self.work;
        let mut looked = Instant::now();
        while !work.ending.has_begun() {
            let asked = work.clock.now_us();
            for one in worker.fetch(RECORDS_MAX).await? {
                self.received(&one, asked)?;
                self.settle(worker, &one).await;
            }
            if looked.elapsed() < STARTS_EVERY {
                continue;
            }
            let asked = work.clock.now_us();
            for start in client.group_offsets(group).await? {
                self.note(asked, (start.partition, start.offset), InQueue::Start);
                self.made_us.retain(|&(p, o), made_us| {
                    let is_passed = p == start.partition && o < start.offset;
                    if is_passed {
                        work.tally.goes_on(CONSUMERS, p, *made_us);
                    }
                    !is_passed
                });
            }
            looked = Instant::now();
        }
        Ok(())
    }

    fn received(&mut self, one: &Delivered, asked: u64) -> Result<()> {
        let p = one.page.partition;
        let count = one.count;
        let tally = &self.work.tally;
        Ok(one.page.visit(|record, _| {
            let header =
                || record.headers().flatten().find(|it| it.0 == TOMBSTONE_HEADER.as_bytes())?.1;
            let o = record.offset.0;
            let r = self.r;
            match record
                .value
                .or_else(header)
                .and_then(ValueId::decode)
                .filter(|it| it.partition == p)
            {
                Some(ValueId { run: writer, seq, .. }) => {
                    self.note(asked, (p, o), InQueue::Acquired { writer, seq, count });
                }
                None => self.book.note(|t| Entry::Foreign { t, r, p, o }),
            }
            let age_us = crate::pace::micros(age(record.timestamp.0.try_into().ok()));
            self.made_us.insert((p, o), self.work.clock.now_us().saturating_sub(age_us));
            tally.handed_out();
            tally.count(counts::REDELIVERIES, (count > 1).into());
            true
        })?)
    }

    async fn settle(&mut self, worker: &mut Worker, one: &Delivered) {
        let (verdict, what) = match self.chance.below(100) {
            0 if one.count == 1 => return,
            0..10 => (Verdict::Release, InQueue::Released),
            10..15 => (Verdict::Reject, InQueue::Finished),
            _ => (Verdict::Accept, InQueue::Finished),
        };
        let asked = self.work.clock.now_us();
        let note = |what| {
            one.offsets.clone().for_each(|o| self.note(asked, (one.page.partition, o), what));
        };
        if what == InQueue::Finished {
            note(InQueue::Finishing);
        }
        match worker.acknowledge(one, verdict).await {
            Ok(()) => {
                note(what);
                self.work.tally.committed();
            }
            Err(why) => self.work.log(&why),
        }
    }

    fn note(&self, asked: u64, (p, o): (i32, i64), what: InQueue) {
        self.book.note(|t| Entry::Queue { t, asked, r: self.r, p, o, what });
    }
}

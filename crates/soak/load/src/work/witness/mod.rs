//! The witness of a fault. It carries out one step for each line of its input, so the runner knows
//! which transactions are open and where groups are when the fault begins.

mod producer;
mod readers;

use std::collections::BTreeMap;
use std::io::{BufRead as _, Write as _};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use walrus_checker::entry::Entry;
use walrus_playbook::witnessed::{Position, Reply, Step, Transactor};

use self::producer::Producer;
use self::readers::Readers;
use super::clock::RunClock;
use super::ending::Ending;
use super::journal::Journal;
use super::reader::Kind;
use super::records::Records;
use super::schema_ids::SchemaIds;
use super::shared::{ASK_AGAIN, Work};
use super::tally::Tally;
use crate::client::Cluster;

/// The only partition of the topic.
const PARTITION: i32 = 0;

/// Settings of `witness`.
#[derive(Debug, Clone, clap::Args)]
pub struct WitnessSettings {
    /// Name of the topic, which has one partition
    #[arg(long, short = 't', value_name = "TOPIC")]
    pub topic: String,
    #[command(flatten)]
    pub records: Records,
    /// Give a step up after this many seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    pub patience: u64,
}

struct Witness {
    work: Arc<Work>,
    topic: String,
    patience: Duration,
    transactors: BTreeMap<Transactor, Producer>,
    /// The offset after the last record that was written outside of a transaction.
    end: i64,
}

/// Carries out steps until standard input ends. Transactions that are open then stay open.
pub fn run(cluster: &Cluster, settings: &WitnessSettings) -> Result<()> {
    let clock = RunClock::new(settings.records.origin_us)?;
    let (journal, writing) = Journal::appending_to(&settings.records.history, clock)?;
    let work = Arc::new(Work {
        name: "witness".to_owned(),
        cluster: cluster.clone(),
        clock,
        ending: Ending::default(),
        tally: Tally::default(),
        journal,
        library: None,
        schema_ids: SchemaIds::default(),
    });
    let witness = Witness {
        work,
        topic: settings.topic.clone(),
        patience: Duration::from_secs(settings.patience),
        transactors: BTreeMap::new(),
        end: 0,
    };
    let served = witness.serve();
    writing.finish()?;
    served
}

impl Witness {
    fn serve(mut self) -> Result<()> {
        for line in std::io::stdin().lock().lines() {
            let line = line.context("cannot read standard input")?;
            let step = serde_json::from_str(&line)
                .with_context(|| format!("{line:?} is not a step of a witness"))?;
            self.work.log(&line);
            let reply = serde_json::to_string(&self.carry_out(step)?)?;
            writeln!(std::io::stdout(), "{reply}").context("cannot write to standard output")?;
        }
        Ok(())
    }

    fn carry_out(&mut self, step: Step) -> Result<Reply> {
        let readers = Readers {
            work: &self.work,
            topic: &self.topic,
            end: self.end,
            patience: self.patience,
        };
        match step {
            Step::Write { records, value_bytes } => {
                Ok(self.until_written(|witness| witness.write(records, value_bytes)))
            }
            Step::Begin(transactor) => Ok(self.until_written(|witness| witness.begin(transactor))),
            Step::Commit(transactor) => self.end_transaction(transactor, Producer::commit),
            Step::Abort(transactor) => self.end_transaction(transactor, Producer::abort),
            Step::Transact(transactor) => {
                Ok(self.until_written(|witness| witness.transact(transactor)))
            }
            Step::Consume(position) => readers.consume(&self.group("group", position)),
            Step::Accept(position) => readers.accept(&self.group("queue", position)),
            Step::Read => readers.read(Kind::Assigned),
            Step::ReadBack => readers.read(Kind::Last),
            Step::Follow { fork } => {
                self.topic = fork;
                Ok(Reply::Done)
            }
        }
    }

    fn group(&self, kind: &str, position: Position) -> String {
        format!("{}-{position:?}-{kind}", self.topic).to_lowercase()
    }

    /// Repeats an attempt to write, because a cut may fence a producer or forget its sequence.
    fn until_written(&mut self, attempt: impl Fn(&mut Self) -> Result<()>) -> Reply {
        let began = Instant::now();
        while let Err(why) = attempt(self) {
            let why = format!("{why:#}");
            self.work.log(&why);
            if began.elapsed() > self.patience {
                let topic = self.topic.clone();
                self.work.journal.book().note(|t| Entry::Blocked { t, topic, p: PARTITION, why });
                return Reply::Stuck;
            }
            std::thread::sleep(ASK_AGAIN);
        }
        Reply::Done
    }

    fn write(&mut self, records: u32, value_bytes: u32) -> Result<()> {
        let mut producer = Producer::plain(&self.work)?;
        self.end = producer.write(&self.topic, records, value_bytes)?;
        Ok(())
    }

    /// A producer that fails is dropped, so that the next attempt has a new one.
    fn begin(&mut self, transactor: Transactor) -> Result<()> {
        let mut producer = match self.transactors.remove(&transactor) {
            Some(known) => known,
            None => self.successor(transactor)?,
        };
        if let Err(why) = producer.begin(&self.topic) {
            // Its successor may have another id, and then would not end this transaction.
            drop(producer.abort());
            return Err(why);
        }
        self.transactors.insert(transactor, producer);
        Ok(())
    }

    /// A producer whose commit fails is dropped, and its successor ends the transaction.
    fn transact(&mut self, transactor: Transactor) -> Result<()> {
        self.begin(transactor)?;
        let mut producer = self.transactors.remove(&transactor).expect("it has just begun");
        producer.commit()?;
        self.transactors.insert(transactor, producer);
        Ok(())
    }

    /// A new producer, which ends the transaction that its predecessor has left open.
    fn successor(&self, transactor: Transactor) -> Result<Producer> {
        let id = format!("{}-{transactor:?}", self.topic).to_lowercase();
        Producer::transactional(&self.work, &id)
    }

    /// The runner decides whether this may fail. After an error the producer is replaced, as an
    /// application would do, because an open transaction would stop the readers.
    fn end_transaction(
        &mut self,
        transactor: Transactor,
        end: fn(&mut Producer) -> Result<()>,
    ) -> Result<Reply> {
        let producer = self.transactors.get_mut(&transactor);
        let producer = producer.with_context(|| format!("{transactor:?} has not begun"))?;
        if let Err(why) = end(producer) {
            self.work.log(&format_args!("{why:#}"));
            self.transactors.remove(&transactor);
            let replaced = self.until_written(|witness| witness.successor(transactor).map(drop));
            return Ok(if replaced == Reply::Done { Reply::Failed } else { replaced });
        }
        Ok(Reply::Done)
    }
}

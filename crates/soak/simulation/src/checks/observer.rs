//! Follows a partition with `read_uncommitted`, and keeps its batches and markers.
//!
//! After a cut it reads the partition again from its start. Where compaction, a gap or a deletion
//! was quicker, it starts again at a high watermark at which no transaction is open.

use std::{
    cell::{Cell, Ref, RefCell},
    time::Duration,
};

use walrus_kafka_client::Isolation;
use walrus_types::Offset;

use super::{
    ask::{Asker, Fetched, Reading},
    partition::{Lineage, Partition, View},
    reference::Log,
};
use crate::run::Run;

pub(super) struct Observer {
    pub(super) partition: Partition,
    log: RefCell<Log>,
    /// The metadata of the node that has sent the last batches.
    view: RefCell<Option<View>>,
    /// The high watermarks that it has seen, oldest first.
    sightings: RefCell<Vec<Sighting>>,
    /// The log has all that was committed before this time.
    current_at: Cell<Duration>,
}

#[derive(Clone, Copy)]
struct Sighting {
    at: Duration,
    high_watermark: Offset,
}

impl Observer {
    pub(super) fn new(partition: Partition) -> Self {
        Self {
            partition,
            log: RefCell::default(),
            view: RefCell::default(),
            sightings: RefCell::default(),
            current_at: Cell::default(),
        }
    }

    pub(super) fn log(&self) -> Ref<'_, Log> {
        self.log.borrow()
    }

    pub(super) fn view(&self) -> Option<View> {
        self.view.borrow().clone()
    }

    pub(super) fn lineage(&self) -> Option<Lineage> {
        self.view.borrow().as_ref().map(View::lineage)
    }

    pub(super) fn is_current_at(&self, time: Duration) -> bool {
        self.current_at.get() >= time
    }

    /// The records before this offset were certainly committed at that time.
    pub(super) fn committed_at(&self, time: Duration) -> Offset {
        let sightings = self.sightings.borrow();
        let newest = sightings.iter().rfind(|sighting| sighting.at <= time);
        newest.map_or(Offset::ZERO, |sighting| sighting.high_watermark)
    }

    /// Reads up to the high watermark, and returns the leader's metadata after that.
    pub(super) async fn catch_up(&self, run: &Run, asker: &mut Asker) -> Result<View, String> {
        // The leader is usually the same, and asking all nodes for their metadata costs more.
        if let Some(view) = self.view()
            && let Ok(view) = self.read_on(run, asker, view).await
        {
            return Ok(view);
        }
        let view = self.partition.view(&run.cluster).await.ok_or("no node knows it")?;
        self.read_on(run, asker, view).await
    }

    async fn read_on(&self, run: &Run, asker: &mut Asker, mut view: View) -> Result<View, String> {
        loop {
            let leader = view.leader(&run.cluster)?;
            let asked_at = run.now();
            let from = self.log().end().max(view.chain.log_start());
            let reading = Reading::of_leader(from, Isolation::Uncommitted);
            let fetched = asker.fetch(&leader, &self.partition, reading).await;
            // Only metadata from after the response shows that its batches are the original ones.
            view = self.partition.view_of(&leader).await.ok_or("its leader does not serve")?;
            let before = self.view.replace(Some(view.clone()));
            if before.is_some_and(|before| before.lineage() != view.lineage()) {
                run.count("observer: cuts", 1);
                self.log.replace(Log::default());
                self.sightings.borrow_mut().clear();
                self.current_at.set(Duration::ZERO);
                continue;
            }
            let fetched = fetched?;
            let high_watermark = fetched.high_watermark;
            self.take(run, &view, fetched)?;
            if self.log().end() >= high_watermark {
                self.sightings.borrow_mut().push(Sighting { at: run.now(), high_watermark });
                self.current_at.set(asked_at);
                return Ok(view);
            }
        }
    }

    fn take(&self, run: &Run, view: &View, fetched: Fetched) -> Result<(), String> {
        let Fetched { high_watermark, last_stable, batches, .. } = fetched;
        let mut log = self.log.borrow_mut();
        let before = log.end();
        if before >= high_watermark {
            return Ok(());
        }
        if batches.is_empty() && view.is_original_at(before) {
            return Err(format!("its leader returns nothing at offset {before}"));
        }
        for batch in batches {
            if batch.base() != log.end() || !view.is_original_at(batch.base()) {
                break;
            }
            log.push(batch);
        }
        if log.end() > before {
            run.count("observer: offsets kept", log.end().since(before));
        } else if last_stable == high_watermark {
            run.count("observer: offsets skipped", high_watermark.since(before));
            *log = Log::starting_at(high_watermark);
        } else {
            return Err(format!("offset {before} is rewritten, and a transaction is open"));
        }
        Ok(())
    }
}

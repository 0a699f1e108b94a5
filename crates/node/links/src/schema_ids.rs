//! Finds the topics of a source whose records carry schema ids, by reading their last records.

use std::collections::BTreeMap;

use walrus_kafka_client::{At, Reader, Topic};
use walrus_schema::wire::{Part, Tag};

use crate::source::{Contact, Halt};

/// The topics that one call reads.
const TOPICS_MAX: usize = 20;
/// The offsets that are read of each. The last ones may be transaction markers.
const OFFSETS: i64 = 5;

/// Says for some of `topics` whether their values carry schema ids. Empty topics are left out.
pub async fn sample(contact: &Contact, topics: &[&Topic]) -> Result<BTreeMap<String, bool>, Halt> {
    let starts = contact.client.offsets_of_topics(topics, At::Beginning).await?;
    let ends = contact.client.offsets_of_topics(topics, At::End).await?;
    let mut found = BTreeMap::new();
    for (name, ends) in &ends {
        let start = |index: &i32| starts.get(name).and_then(|starts| starts.get(index)).copied();
        let mut filled = ends.iter().filter_map(|(index, end)| Some((*index, start(index)?, *end)));
        let Some((index, start, end)) = filled.find(|(_, start, end)| start < end) else {
            continue;
        };
        let from = BTreeMap::from([(index, start.max(end - OFFSETS))]);
        let until = BTreeMap::from([(index, end)]);
        let reader = Reader::new(&contact.client, name, &from, Some(&until), None);
        found.insert(name.clone(), has_ids(reader).await?);
        if found.len() == TOPICS_MAX {
            break;
        }
    }
    Ok(found)
}

async fn has_ids(mut reader: Reader) -> Result<bool, Halt> {
    let mut has_ids = false;
    let Some(page) = reader.next().await? else { return Ok(false) };
    page.visit(|record, _| {
        let tagged =
            record.value.and_then(|value| Part::Value.split(value, record.headers().flatten()));
        // Small numbers in binary form begin with zeros, and no registry has the id 0.
        has_ids = tagged.is_some_and(|(tag, _)| tag != Tag::Id(0));
        !has_ids
    })?;
    Ok(has_ids)
}

//! Writes the object of one segment. It becomes visible only if its batches have the digest.

use bytes::Bytes;
use walrus_backup::{
    footer,
    names::ObjectName,
    object::{Footer, Summary},
};
use walrus_bucket::{Bucket, Upload};
use walrus_metadata::Archived;

use crate::bucket::BucketFailure;

pub struct ObjectWriter {
    name: ObjectName,
    summary: Summary,
    upload: Upload,
}

impl ObjectWriter {
    pub fn new(bucket: &Bucket, name: ObjectName) -> Self {
        Self { name, summary: Summary::new(name.segment), upload: bucket.upload(name.to_string()) }
    }

    /// Adds whole batches.
    ///
    /// # Errors
    /// They are damaged, or the store has failed.
    pub async fn write(&mut self, batches: Bytes) -> Result<(), BucketFailure> {
        self.summary.add(&batches).map_err(BucketFailure::of(&self.name))?;
        Ok(self.upload.write(batches).await?)
    }

    /// Adds the footer, with the name of the topic and the producer state.
    ///
    /// # Errors
    /// The batches are not those of `segment`, or the store has failed.
    pub async fn complete(
        mut self,
        segment: Archived,
        topic: String,
        state: Vec<u8>,
    ) -> Result<(), BucketFailure> {
        let index = self.summary.index_of(&segment).map_err(BucketFailure::of(&self.name))?;
        let segment = Archived { folder: 0, ..segment };
        self.upload.write(footer::encode(&Footer { topic, segment, index, state }).into()).await?;
        Ok(self.upload.complete().await?)
    }
}

//! Section `bucket`: how a node uses the cluster's bucket. `walrusctl bucket add` names the bucket.

use super::setting::{Section, Setting, Switch, bytes, millis, whole};

const DAY_MS: u64 = 86_400_000;

/// `bucket`: how a node uses the cluster's bucket. All nodes should have the same values.
#[derive(Debug, Clone)]
pub struct BucketConfig {
    /// Whether topics without `remote.storage.enable` are uploaded too.
    pub backup: bool,
    /// Whether the metadata service of the cloud's machine is asked for credentials.
    pub instance_credentials: bool,
    /// The time between two tails; 0 for none.
    pub tail_ms: u64,
    /// The age at which a segment with records is sealed; 0 for automatic.
    pub roll_ms_max: u64,
    /// The time between two snapshots of changing metadata.
    pub snapshot_ms: u64,
    /// The time for which deleted records stay in the bucket.
    pub window_ms: u64,
    /// The time between two samples of the objects; 0 for none.
    pub sample_ms: u64,
    /// Concurrent uploads.
    pub uploads: u32,
    /// The rate of all uploads, in MiB per second; 0 for automatic.
    pub upload_mib_per_second: u32,
    /// The size of the cache on disk.
    pub cache_bytes: u64,
}

impl Default for BucketConfig {
    fn default() -> Self {
        Self {
            backup: true,
            instance_credentials: false,
            tail_ms: 10_000,
            roll_ms_max: 0,
            snapshot_ms: 60_000,
            window_ms: DAY_MS,
            sample_ms: 60_000,
            uploads: 2,
            upload_mib_per_second: 0,
            cache_bytes: 1 << 30,
        }
    }
}

impl Section for BucketConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self {
            backup,
            instance_credentials,
            tail_ms,
            roll_ms_max,
            snapshot_ms,
            window_ms,
            sample_ms,
            uploads,
            upload_mib_per_second,
            cache_bytes,
        } = self;
        let mut all = vec![
            Setting::new(
                "bucket.backup",
                "Upload all topics and the offsets of groups; off: only topics with \
                 remote.storage.enable",
                "On, so that a restore gets everything back. Other topics come back empty.",
                Switch(backup),
            ),
            Setting::new(
                "bucket.instance-credentials",
                "Get credentials from the cloud's instance metadata service, if the environment \
                 has none",
                "Off, so that a node never uses the permissions of its machine by accident.",
                Switch(instance_credentials),
            ),
            Setting::new(
                "bucket.uploads",
                "Segments that the node uploads at the same time",
                "Each upload takes 32 MiB. Raise it if the store is far away and the lag grows.",
                whole(uploads, 1..=64),
            ),
            Setting::new(
                "bucket.upload-mib-per-second",
                "Maximum MiB per second that the node uploads; 0: 1.5 times what it stores, at \
                 least 32",
                "The default catches up after an outage, and leaves the disk to producers. A backlog \
                 of the newest records goes out at the same rate, in addition.",
                whole(upload_mib_per_second, 0..=1_000_000),
            ),
            Setting::new(
                "bucket.cache-bytes",
                "Size of the cache on disk for segments that only the bucket has",
                "Each partition that is read from the bucket needs 20 MiB. The cache is emptied \
                 when the disk is full.",
                bytes(cache_bytes, 64 << 20..=1 << 40),
            ),
        ];
        all.extend(times([tail_ms, roll_ms_max, snapshot_ms, window_ms, sample_ms]));
        all
    }
}

fn times(
    [tail_ms, roll_ms_max, snapshot_ms, window_ms, sample_ms]: [&mut u64; 5],
) -> [Setting<'_>; 5] {
    [
        Setting::new(
            "bucket.tail-ms",
            "How often the node uploads the newest records of its open segments, in milliseconds; \
             0: never",
            "If all nodes are lost, the records of about this much time are lost. Each upload is \
             one request for all partitions, and their records are uploaded again after the \
             seal.",
            millis(tail_ms, 0..=DAY_MS),
        ),
        Setting::new(
            "bucket.roll-ms-max",
            "Age at which a segment with records is sealed, so that it is uploaded, in \
             milliseconds; 0: an hour, and longer beyond 4,000 partitions",
            "The default allows 100,000 such segments a day. Shorter times make the metadata larger.",
            millis(roll_ms_max, 0..=366 * DAY_MS),
        ),
        Setting::new(
            "bucket.snapshot-ms",
            "How often the controller uploads the metadata while it changes, in milliseconds",
            "Changes of topics, configs and users are uploaded within seconds anyway. Snapshots \
             above 6 MB are further apart.",
            millis(snapshot_ms, 100..=DAY_MS),
        ),
        Setting::new(
            "bucket.window-ms",
            "How long deleted records stay in the bucket, in milliseconds",
            "walrusctl topic undelete and cluster restore --at reach back this far.",
            millis(window_ms, 2_000..=3_660 * DAY_MS),
        ),
        Setting::new(
            "bucket.sample-ms",
            "How often the node checks that two objects of one of its partitions can be read, in \
             milliseconds; 0: never",
            "The node checks a random object and the oldest object, which a lifecycle rule would \
             delete first.",
            millis(sample_ms, 0..=DAY_MS),
        ),
    ]
}

//! Durations as milliseconds, for serde.

use std::time::Duration;

use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

pub(crate) fn serialize<S: Serializer>(
    duration: &Duration,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    millis(*duration).serialize(serializer)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Duration, D::Error> {
    u64::deserialize(deserializer).map(Duration::from_millis)
}

/// For a duration that may be absent.
pub(crate) mod optional {
    use super::{Deserializer, Duration, Serializer, millis};
    use serde::{Deserialize as _, Serialize as _};

    #[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(crate) fn serialize<S: Serializer>(
        duration: &Option<Duration>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        duration.map(millis).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Duration>, D::Error> {
        Ok(Option::<u64>::deserialize(deserializer)?.map(Duration::from_millis))
    }
}

/// For the least and the greatest duration of a range.
pub(crate) mod range {
    use super::{Deserializer, Duration, Serializer, millis};
    use serde::{Deserialize as _, Serialize as _};

    pub(crate) fn serialize<S: Serializer>(
        (least, most): &(Duration, Duration),
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        (millis(*least), millis(*most)).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<(Duration, Duration), D::Error> {
        let (least, most) = <(u64, u64)>::deserialize(deserializer)?;
        Ok((Duration::from_millis(least), Duration::from_millis(most)))
    }
}

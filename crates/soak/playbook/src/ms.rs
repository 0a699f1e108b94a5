//! Durations as milliseconds, for serde.

use std::time::Duration;

use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

fn of(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

pub(crate) fn serialize<S: Serializer>(given: &Duration, to: S) -> Result<S::Ok, S::Error> {
    of(*given).serialize(to)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
    u64::deserialize(from).map(Duration::from_millis)
}

pub(crate) mod maybe {
    use super::{Deserializer, Duration, Serializer, of};
    use serde::{Deserialize as _, Serialize as _};

    #[expect(clippy::ref_option, reason = "serde calls it so")]
    pub(crate) fn serialize<S: Serializer>(
        given: &Option<Duration>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        given.map(of).serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Duration>, D::Error> {
        Ok(Option::<u64>::deserialize(from)?.map(Duration::from_millis))
    }
}

pub(crate) mod two {
    use super::{Deserializer, Duration, Serializer, of};
    use serde::{Deserialize as _, Serialize as _};

    pub(crate) fn serialize<S: Serializer>(
        given: &(Duration, Duration),
        to: S,
    ) -> Result<S::Ok, S::Error> {
        (of(given.0), of(given.1)).serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<(Duration, Duration), D::Error> {
        let (least, most) = <(u64, u64)>::deserialize(from)?;
        Ok((Duration::from_millis(least), Duration::from_millis(most)))
    }
}

//! The names of the assignors. `consumer/assignors.rs` has their rules.

/// Kafka's server-side assignors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Assignor {
    /// All members get the same number of partitions, and as few as possible move.
    Uniform,
    /// Each member gets a range of every topic, so equal numbers of several topics meet.
    Range,
}

impl Assignor {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        [Self::Uniform, Self::Range].into_iter().find(|assignor| assignor.name() == name)
    }
}

//! Which settings an operator should look at first.

use walrus_admin_api::definition::SettingValue;

/// How the value of a setting stands out, the most notable first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Difference {
    /// The file of the node has another value than the node uses.
    AfterRestart,
    BetweenNodes,
    FromDefault,
    None,
}

impl Difference {
    /// That of the item with the index `at`. The items of one setting follow each other.
    #[must_use]
    pub fn of(items: &[SettingValue], at: usize) -> Self {
        let item = &items[at];
        let before = items[..at].iter().rev().take_while(|other| other.key == item.key);
        let after = items[at + 1..].iter().take_while(|other| other.key == item.key);
        if item.after_restart.is_some() {
            Self::AfterRestart
        } else if before.chain(after).any(|other| other.value != item.value) {
            Self::BetweenNodes
        } else if item.source == "default" {
            Self::None
        } else {
            Self::FromDefault
        }
    }
}

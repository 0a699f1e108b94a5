//! What the manual says about the code of a finding.

/// Where findings with a code are reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Section {
    /// Among the `findings` of the health check, which decide the verdict.
    Verdict,
    /// Among the `troubles` beside the verdict.
    Trouble,
    /// As the cause of a group's lag. A warning is also listed among the troubles.
    Group,
    /// Only as the cause that `walrusctl why` gives for a client, a topic, a partition or a node.
    Why,
    /// As a cause that `walrusctl why` finds in the timeline.
    Timeline,
}

/// What the manual says about a code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CodeDescription {
    pub section: Section,
    /// The severity in words, because that of some codes depends on the situation.
    pub severity: &'static str,
    pub meaning: &'static str,
    /// What helps in general; empty if there is nothing to do. A finding has its own next step,
    /// which names its nodes and topics.
    pub remedy: &'static str,
}

/// Defines `FindingCode` and the description of each code.
macro_rules! codes {
    ($($section:ident {
        $($variant:ident = $name:literal, $severity:literal,
            means $meaning:literal,
            remedy $remedy:literal;)+
    })+) => {
        names! {
            /// What a finding is about. Scripts and alerts rely on the names, so none is ever changed.
            pub enum FindingCode {
                $($($variant = $name,)+)+
            }
        }

        impl FindingCode {
            pub const fn description(self) -> CodeDescription {
                match self {
                    $($(Self::$variant => CodeDescription {
                        section: Section::$section,
                        severity: $severity,
                        meaning: $meaning,
                        remedy: $remedy,
                    },)+)+
                }
            }
        }
    };
}

pub(super) use codes;

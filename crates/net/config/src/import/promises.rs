//! Stops a translation that would drop a promise.

use super::{
    classes::{self, Class},
    given::Entry,
    reasons,
    translation::{Input, Translation},
};

/// Judges the settings that no other step has taken.
pub(super) fn check(translation: &mut Translation) {
    for (name, Entry { label, value }) in translation.given.entries.clone() {
        match classes::of(&name) {
            Some(Class::Promise(promise)) if !promise.is_kept(&value) => {
                translation.take(&name);
                let subject = promise.subject.name();
                let why =
                    format!("Walrus does not keep this promise about {subject}: {}", promise.why);
                translation.break_promise(&label, &why, promise.next);
            }
            Some(Class::Security) if translation.input == Input::Variables => {
                let why = "Walrus does not have this security setting";
                let turns_off =
                    ["PLAINTEXT", "none"].iter().any(|off| value.eq_ignore_ascii_case(off));
                if !turns_off {
                    translation.reject(&label, why, "remove it, if nothing relies on it");
                }
            }
            Some(_) | None => {}
        }
    }
}

/// Bitnami's image obeys `KAFKA_CFG_X` and the others obey `KAFKA_X`. Nothing shows for certain
/// which image a file was written for, so neither variable can win.
pub(super) fn check_conflicts(translation: &mut Translation) {
    for (name, label) in translation.given.conflicts.clone() {
        let matters = matches!(classes::of(&name), Some(Class::Translated | Class::Promise(_)));
        // `secured` rejects these, even for a node with data.
        let is_security = name.contains("listener")
            || name.starts_with("allow.everyone")
            || reasons::is_about_security(&name);
        if matters
            && !is_security
            && let Some(other) = translation.given.entries.get(&name)
        {
            let why = format!(
                "{} gives {name} another value, and Kafka's images differ in which one they obey",
                other.label
            );
            translation.break_promise(&label, &why, "remove one of them");
        }
    }
}

use std::{collections::BTreeSet, fmt::Write as _, path::Path};

use walrus_testing::docs;

use super::*;

/// Adds each word of the sources in `directory` to `words`. Tests and the reasons are left out.
#[expect(clippy::disallowed_methods, reason = "the sources are not files of a node")]
fn words_of(directory: &Path, words: &mut BTreeSet<String>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.ends_with("tests.rs") || path.ends_with("reasons.rs") {
            continue;
        }
        if path.is_dir() {
            words_of(&path, words);
            continue;
        }
        let source = std::fs::read_to_string(&path).unwrap();
        let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
        for after in code.split("ResponseError::").skip(1) {
            // An import names several variants in braces.
            let named = match after.strip_prefix('{') {
                Some(list) => list.split('}').next().unwrap(),
                None => after.split(|c: char| !c.is_alphanumeric()).next().unwrap(),
            };
            words.extend(named.split(',').map(|word| word.trim().to_owned()));
        }
    }
}

#[test]
fn every_error_code_that_a_node_can_send_has_a_sentence_and_a_remedy_or_is_routine() {
    let frontend = docs::package();
    let mut words = BTreeSet::new();
    words_of(&frontend.join("src"), &mut words);
    words_of(&frontend.join("../../wire/src"), &mut words);
    let all = (-1..=i16::from(u8::MAX)).filter_map(ResponseError::try_from_code);
    let sent: Vec<_> = all.filter(|error| words.contains(&format!("{error:?}"))).collect();
    assert!(sent.len() > 90, "the search has found only {sent:?}");
    for error in sent {
        let reason = of_kafka(Api::Produce, error);
        assert_eq!(reason.name, format!("{error:?}"), "it is missing in reasons.rs");
        assert_eq!(reason.remedy.is_empty(), reason.class == Class::Routine, "{error:?}");
    }
}

#[test]
fn a_missing_topic_is_a_fault_for_a_producer_and_an_answer_for_a_tool() {
    let class = |api| of_kafka(api, ResponseError::UnknownTopicOrPartition).class;
    assert_eq!(class(Api::Produce), Class::Fault);
    assert_eq!(class(Api::DescribeConfigs), Class::Routine);
}

#[test]
fn the_docs_have_every_reason() {
    let all = || KAFKA.iter().map(|(_, reason)| reason).chain(OWN);
    let table = |class| {
        let mut table = "| error | meaning | what to do |\n|---|---|---|\n".to_owned();
        for Reason { name, meaning, remedy, .. } in all().filter(|reason| reason.class == class) {
            writeln!(table, "| `{name}` | {meaning} | {remedy} |").unwrap();
        }
        table
    };
    let routine = all().filter(|reason| reason.class == Class::Routine);
    let routine: Vec<String> = routine.map(|reason| format!("`{}`", reason.name)).collect();
    let parts = [
        ("faults", table(Class::Fault)),
        ("transient", table(Class::Transient)),
        ("routine", routine.join(", ") + "\n"),
    ];
    docs::check("kafka-errors.md", &parts);
}

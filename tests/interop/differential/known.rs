//! Where Walrus answers otherwise than Kafka, and why.

/// A difference that is meant.
///
/// In each of the texts `*` stands for anything.
#[derive(Debug)]
pub(crate) struct Known {
    /// The names of the cases, each with its version: `a case v3`.
    pub(crate) cases: &'static str,
    /// The path in the answer.
    pub(crate) path: String,
    /// Kafka's value.
    pub(crate) kafka: &'static str,
    /// Ours.
    pub(crate) walrus: &'static str,
    /// Why it is so.
    pub(crate) why: &'static str,
}

impl Known {
    /// Whether this is the difference.
    pub(crate) fn covers(
        &self,
        case: &str,
        version: i16,
        path: &str,
        kafka: &str,
        walrus: &str,
    ) -> bool {
        fits(self.cases, &format!("{case} v{version}"))
            && fits(&self.path, path)
            && fits(self.kafka, kafka)
            && fits(self.walrus, walrus)
    }
}

/// Whether a text is a pattern's: its pieces follow each other, the first and the last at the ends.
fn fits(pattern: &str, text: &str) -> bool {
    let Some((first, behind)) = pattern.split_once('*') else { return pattern == text };
    let Some(mut rest) = text.strip_prefix(first) else { return false };
    let (middle, last) = behind.rsplit_once('*').unwrap_or(("", behind));
    for piece in middle.split('*') {
        let Some(at) = rest.find(piece) else { return false };
        rest = &rest[at + piece.len()..];
    }
    rest.ends_with(last)
}

/// `cases`, path, Kafka's value, ours.
fn known([cases, path, kafka, walrus]: [&'static str; 4], why: &'static str) -> Known {
    Known { cases, path: path.to_owned(), kafka, walrus, why }
}

const WORDS: &str = "the code is the same, and where there is room for words we say why";
const NO_WORDS: &str = "no words are told as null; Kafka has both";
const REPEATED: &str = "the answer has a place for each that was asked for; Kafka merges them";
const LOG_START: &str = "a refusal tells no log start: nothing was looked up";
const NOT_FIRST: &str = "earlier batches may still come, so only its retry is accepted";
const PLUGIN: &str = "Kafka takes clients' metrics only with a plugin; here it is told: none";
const QUORUM: &str = "where there is no such group nobody leads it; Kafka's answer names node 0";

/// What both do, and one of them in another way.
fn everywhere() -> Vec<Known> {
    vec![
        known(["*", "*error_message", "None", "some"], WORDS),
        known(["*", "*error_message", "\"\"", "some"], WORDS),
        known(["*", "*batch_index_error_message", "*", "*"], WORDS),
        known(["*", "*error_message", "\"\"", "None"], NO_WORDS),
    ]
}

fn writes() -> Vec<Known> {
    vec![
        known(["produce*", "*log_start_offset", "0", "-1"], LOG_START),
        known(
            ["produce to a topic without partitions named v9", "responses*", "*", "*"],
            "the answer names what the request named",
        ),
        known(
            ["produce a batch of an unknown codec v9", "*error_code", "-1", "76"],
            "Kafka fails with an exception that has no code",
        ),
        known(
            ["produce a batch again v9", "*log_append_time_ms", "some", "-1"],
            "the time is the producer's here too, and -1 says so as for the first time",
        ),
        known(
            ["produce with a negative epoch v9", "*error_code", "47", "87"],
            "an id without an epoch is malformed, whoever the producer is",
        ),
    ]
}

fn reads() -> Vec<Known> {
    let isolation = "an isolation level that there is not is read as the first; Kafka fails";
    let twice = "the first place is answered and the second refused; Kafka refuses both in one";
    let hints = "who asks in a wrong epoch is told who leads, as where another node leads";
    vec![
        known(["fetch with a future leader epoch v*", "*current_leader*", "-1", "*"], hints),
        known(["fetch with a future leader epoch v16", "node_endpoints*", "*", "*"], hints),
        known(
            ["fetch what was last fetched in a future epoch v12", "*", "*", "*"],
            "only Kafka's own replicas say what they fetched last",
        ),
        known(["fetch at an unknown isolation level v12", "*", "*", "*"], isolation),
        known(["list at an unknown isolation level v7", "*", "*", "*"], isolation),
        known(["fetch the same partition twice v12", "*", "absent", "*"], REPEATED),
        known(
            ["begin a session about nothing v12", "session_id", "some", "0"],
            "a session of no partition would spare nothing",
        ),
        known(
            ["forget a session's topic v*", "session_id", "0", "some"],
            "a session may become empty and be filled again; Kafka ends it",
        ),
        known(["list a partition twice v*", "*", "*", "*"], twice),
        known(
            ["metadata that makes a topic v*", "topics[case-*", "*", "*"],
            "the topic is there when the answer is; Kafka's client has to ask again",
        ),
        known(
            ["find*coordinator*", "*error_message", "some", "\"\""],
            "Kafka writes NONE, or its code's text, where versions before 4 have words",
        ),
        known(["delete a group twice v2", "results*", "absent", "*"], REPEATED),
    ]
}

/// What is not served is not advertised.
fn served() -> Vec<Known> {
    let newer: &[(&[&str], &str)] = &[
        (&["27"], "the last version is for Kafka's nodes; here they use the peer port"),
        (&["18", "28", "42", "88", "89"], "the last version is one of Kafka 4.4"),
    ];
    let key = |key: &str, suffix, [kafka, walrus]: [&'static str; 2], why| {
        let path = format!("api_keys[{key}]{suffix}");
        Known { cases: "what is served v*", path, kafka, walrus, why }
    };
    let mut keys =
        vec![key("71", "*", ["absent", "*"], PLUGIN), key("72", "*", ["absent", "*"], PLUGIN)];
    keys.extend(["93", "94"].map(|name| key(name, "*", ["absent", "*"], "it is one of Kafka 4.4")));
    for (some, why) in newer {
        keys.extend(some.iter().map(|name| key(name, ".max_version", ["*", "*"], why)));
    }
    keys.push(known(
        ["what is served v*", "*_features[walrus.version]*", "absent", "*"],
        "Walrus's own",
    ));
    keys.push(known(
        ["what is served v3", "supported_features*", "absent", "*"],
        "where the level 0 cannot be sent, the levels begin at 1; Kafka leaves the feature out",
    ));
    keys
}

fn topics() -> Vec<Known> {
    let promised = "another value would change a promise, so there is only one";
    let broker = "the settings of these two nodes are not the same";
    let dynamic = "the defaults of topics can change while the nodes run";
    vec![
        known(["create a topic twice in one request v*", "topics[*", "absent", "*"], REPEATED),
        known(["delete a topic twice in one request v*", "*", "absent", "*"], REPEATED),
        known(["create a topic by defaults v7", "*num_partitions", "4", "1"], broker),
        known(
            ["*topic* v7", "topics[*].topic_id", "some", "00000000-0000-0000-0000-000000000000"],
            "what is only asked for is not made and has no id; Kafka draws one and forgets it",
        ),
        known(
            ["create a topic whose name differs by a dot v7", "topics[*_x]*", "*", "*"],
            "two names that metrics would confuse are refused also within one request",
        ),
        known(["*topic*", "*configs[unclean.leader.*].read_only", "false", "true"], promised),
        known(["*topic*", "*configs[file.delete.delay.ms].*", "*", "*"], broker),
        known(["*topic*", "*configs[walrus.*", "absent", "*"], "Walrus's own"),
        known(
            ["*topic*", "*configs[max.decompressed.message.bytes].*", "*", "absent"],
            "a config that older versions of Kafka lack is listed only if the topic sets it",
        ),
        known(
            ["*topic*", "*configs[min.insync.replicas].config_source", "3", "5"],
            "Kafka writes its default down for the whole cluster",
        ),
        known(
            ["describe a topic's configs in full v*", "*synonyms*", "*", "*"],
            "a default is shown by the name that it is set with",
        ),
        known(["describe some configs of a broker v*", "*config_source", "4", "5"], broker),
        known(["describe some configs of a broker v*", "*value", "*", "*"], broker),
        known(["*of a broker v*", "*[num.partitions].read_only", "true", "false"], dynamic),
        known(
            ["*of a broker v*", "*[default.replication.factor].read_only", "true", "false"],
            dynamic,
        ),
    ]
}

fn tools() -> Vec<Known> {
    vec![
        known(
            ["change a config in a way that there is not v1", "*error_code", "-1", "42"],
            "Kafka fails with an exception that has no code",
        ),
        known(
            ["set an unknown config of a broker v1", "*error_code", "0", "42"],
            "a name that means nothing is refused; Kafka keeps it for plugins",
        ),
        known(
            ["elect a leader in a way that there is not v2", "replica_election_results*", "*", "*"],
            "it is the request that is refused, by the code that stands before all partitions",
        ),
        known(["describe the metadata group v*", "*log_end_offset", "*", "*"], "it is its own"),
        known(["describe the metadata group v*", "*high_watermark", "*", "*"], "it is its own"),
        known(
            ["describe the metadata group v2", "nodes[1].listeners*", "*", "*"],
            "nodes talk to each other through the port for peers",
        ),
        known(["describe another partition of the metadata group v*", "*", "*", "-1"], QUORUM),
        known(["describe a topic as the metadata group v*", "*", "*", "-1"], QUORUM),
        known(
            ["*by pages v0", "*topic_authorized_operations", "3576", "-2147483648"],
            "who may do what with a topic that is not there is not told",
        ),
    ]
}

fn coordinators() -> Vec<Known> {
    let first = "the first assignment of a group has epoch 1 here, and 2 or sometimes 3 there";
    vec![
        known(["beat as a consumer*", "member_epoch", "*", "1"], first),
        known(["describe a group of consumers v*", "*_epoch", "*", "1"], first),
        known(
            ["describe a group of consumers v*", "*regex", "\"\"", "None"],
            "no expression is told as null",
        ),
        known(
            ["beat as a consumer of an unknown group v1", "error_code", "69", "25"],
            "the member joins again after this code, and gives up after Kafka's",
        ),
        known(
            ["init during a transaction v4", "*", "*", "*"],
            "the request waits for the abort; Kafka's client has to ask again",
        ),
        known(["write a plain batch within*", "*log_start_offset", "0", "-1"], LOG_START),
        known(["an id that nobody gave out begins in*", "*_offset", "0", "-1"], NOT_FIRST),
        known(["an id that nobody gave out begins in*", "*error_code", "0", "19"], NOT_FIRST),
    ]
}

fn queues() -> Vec<Known> {
    vec![
        known(
            ["share: beat in an unknown group*", "error_code", "69", "25"],
            "the member joins again; Kafka's code ends a Java application",
        ),
        known(["share: *", "*.leader.*", "0", "-1"], "a client may take 0 for a hint at node 0"),
        known(
            ["share: accept beyond the end*", "*error_code", "42", "121"],
            "the request is valid if the member got the record from an earlier leader",
        ),
        known(["streams: join*", "status", "[]", "None"], "a refusal does not clear the status"),
    ]
}

/// All of them.
pub(crate) fn all() -> Vec<Known> {
    [everywhere(), writes(), reads(), served(), topics(), tools(), coordinators(), queues()]
        .into_iter()
        .flatten()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_anything_and_nothing_else_does() {
        for (pattern, text, expected) in [
            ("a", "a", true),
            ("a", "ab", false),
            ("*", "", true),
            ("a*", "abc", true),
            ("*c", "abc", true),
            ("a*c", "abc", true),
            ("a*c", "ac", true),
            ("ab*bc", "abc", false),
            ("a*c*e", "abcde", true),
            ("a*e*c", "abcde", false),
            ("a*b*b*c", "abc", false),
        ] {
            assert_eq!(fits(pattern, text), expected, "{pattern} {text}");
        }
    }
}

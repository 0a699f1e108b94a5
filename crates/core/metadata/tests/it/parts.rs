//! Commands that are too large for one entry of the log.

use walrus_metadata::{Assign, Command, ConfigResource, Reply, SetConfigs};
use walrus_types::limits::CHANGES_PER_COMMAND_MAX;

use crate::world::{apply, new_topic, partition, prune, roll, topic, world};

const BYTES_MAX: usize = 500;

fn config(key: i32, bytes: usize) -> SetConfigs {
    let changes = vec![(key.to_string(), Some("x".repeat(bytes)))];
    SetConfigs { resource: ConfigResource::Cluster, changes }
}

#[test]
fn the_parts_of_a_list_fit_and_have_the_reply_of_the_whole() {
    let assign = Assign { partition: partition(1, 0), expected: None, assignment: None };
    let commands = [
        // Each roll needs the one before it, so the replies show a wrong order.
        Command::Roll((1..50).map(|epoch| roll(epoch, epoch.into(), &[1, 2, 3])).collect()),
        Command::Prune((1..100).map(|log_start| prune(1, log_start)).collect()),
        Command::Assign(vec![assign; 100]),
        Command::CreateTopics(vec![new_topic(2, "u", 1, &[1, 2, 3]); 20]),
        Command::DeleteTopics(vec![topic(1); 100]),
        Command::SetConfigs((0..20).map(|key| config(key, 100)).collect()),
    ];
    for command in commands {
        let parts = command.in_parts(BYTES_MAX).unwrap();
        assert!(parts.len() > 1, "{command}");
        assert!(parts.iter().all(|part| part.encode().len() <= BYTES_MAX), "{command}");
        let mut state = world(3);
        let replies = parts.iter().map(|part| apply(&mut state, part));
        let reply: Option<Reply> = replies.reduce(|first, next| first.followed_by(next).unwrap());
        assert_eq!(reply, Some(apply(&mut world(3), &command)), "{command}");
    }
}

#[test]
fn no_part_has_more_changes_than_a_command_may_have() {
    let prunes = |count| Command::Prune(vec![prune(1, 0); count]);
    let parts = prunes(2 * CHANGES_PER_COMMAND_MAX).in_parts(usize::MAX);
    assert_eq!(parts, Some(vec![prunes(CHANGES_PER_COMMAND_MAX); 2]));
}

#[test]
fn a_list_with_a_change_that_fits_no_entry_has_no_parts() {
    let command = Command::SetConfigs(vec![config(1, 10), config(2, BYTES_MAX)]);
    assert_eq!(command.in_parts(BYTES_MAX), None);
}

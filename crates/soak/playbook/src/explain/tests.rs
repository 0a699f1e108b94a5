use std::path::Path;

use super::*;
use crate::{parse::parse, template::TEMPLATE};

#[test]
fn the_template_is_valid_and_explained() {
    let playbook = parse(Path::new("new.yaml"), &[].into(), &|_| Ok(TEMPLATE.into())).unwrap();
    let text = Explained::new(playbook, 7, true).text();
    for expected in [
        "new: A leader dies and a node is cut off; nothing that was acknowledged is lost\n",
        "Cluster  3 local nodes, only for this run\n",
        "  orders: 6 partitions, 3 replicas\n",
        "  writers: 1 producer writes 1000 records per second of 100 bytes to 1 KiB to orders, idempotent\n",
        "  readers: 2 consumers of group readers read orders\n",
        "0:00      warm-up, for 10 s\n",
        "0:15        kill the leader of orders/0, for 10 s\n",
        "for 5 s *\n",
        "3:00      the load ends; new consumers read all topics\n",
        "* random, by seed 7; another run has another seed\n",
        "  the longest pause of a partition is at most 15 s\n",
    ] {
        assert!(text.contains(expected), "{expected:?} is missing in\n{text}");
    }
}

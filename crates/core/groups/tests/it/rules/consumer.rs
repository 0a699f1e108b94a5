
#[test]
fn a_node_without_memory_keeps_what_a_group_has_and_gives_it_no_more() {
    rule(&[
        ("topic t 2", ""),
        ("hb a to=t", "a: 1 [t0+t1]"),
        ("memory exhausted", ""),
        ("hb b to=t", "b: NoMemory"),
        ("topic t 3", ""),
        ("wait 5000", ""),
        ("hb a has=t0+t1", "a: 1"),
        ("memory short", ""),
        ("hb a", "a: 2 [t0+t1+t2]"),
        ("hb b to=t", "b: 3 []"),
    ]);
}

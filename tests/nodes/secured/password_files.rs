//! `password-file` in the files of `walrusctl apply`.

use super::*;

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn apply_sets_a_password_only_when_it_differs_and_never_shows_it() -> Result<()> {
    let dir = folder()?;
    let dir = dir.path();
    let certs = make_certificates(dir)?;
    let settings = NodeSettings::default().flag("--tls-dir", certs.display());
    let nodes = [Node::start(&dir.join("n1"), settings.flag("--login", "scram"))?];
    let admin = Operator::at(&nodes, &[("WALRUS_TLS_DIR", &certs)]);
    let file = dir.join("cluster.yaml");
    fs::write(&file, "users: {alice: {role: viewer, password-file: alice.txt}}")?;
    let password = dir.join("alice.txt");
    let apply = format!("apply -f {} --yes", file.display());
    let diff = format!("diff -f {}", file.display());
    let mut printed = String::new();

    secret(&password, "first horse\n")?;
    printed += &admin.ok(&format!("{apply} --dry-run -o json"), "")?;
    ensure!(printed.contains("set the password of user alice"), "{printed}");
    ensure!(!admin.ok("user list", "")?.contains("alice"), "a dry run has created the user");
    printed += &admin.run(&apply, "")?.printed();
    let alice = context(&nodes[0], &certs, "alice", "first horse")?;
    alice.ok("topic list", "")?;

    let journal = admin.ok("event list --kind user", "")?;
    for same in ["first horse", "first horse\r\n", "\u{feff}first horse\n"] {
        secret(&password, same)?;
        assert_eq!(admin.ok(&apply, "")?, "nothing to change\n", "{same:?}");
        admin.ok(&diff, "")?;
    }
    assert_eq!(admin.ok("event list --kind user", "")?, journal);

    secret(&password, "second horse\n")?;
    // A viewer must not learn whether a guess is right.
    let unknown = alice.ok(&diff, "")?;
    ensure!(unknown.contains("only an administrator can compare it"), "{unknown}");
    alice.is_denied(&apply, "", "")?;
    assert_eq!(admin.run(&diff, "")?.status, 10);
    printed += &admin.run(&apply, "")?.printed();
    alice.is_denied("topic list", "", "")?;
    context(&nodes[0], &certs, "alice", "second horse")?.ok("topic list", "")?;

    printed += &admin.ok("export", "")?;
    printed += &admin.ok("event list --all -o json", "")?;
    printed += &nodes[0].log();
    ensure!(!printed.contains("horse"), "{printed}");
    Ok(())
}

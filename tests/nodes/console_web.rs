//! `walrus-tui --web` as a server: who gets in, and what it serves. `tests/browser` has the logins,
//! and what needs a browser.

use std::{
    io::{BufRead as _, BufReader, ErrorKind, Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    process::{Child, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use socket2::{Domain, Socket, Type};
use walrus_testing::{
    http::{AdminPort, Response},
    process,
    wait::eventually,
};
use walrus_tests::{Cluster, NodeSettings, command, folder};

/// A running web console.
struct Web {
    child: Child,
    port: AdminPort,
    token: String,
}

impl Web {
    fn start(flags: &[&str]) -> Result<Self> {
        let mut console = command("walrus-tui")?;
        let mut child =
            console.args(flags).args(["--web", "127.0.0.1:0"]).stdout(Stdio::piped()).spawn()?;
        let mut url = String::new();
        BufReader::new(child.stdout.take().context("its output")?).read_line(&mut url)?;
        let parts =
            url.trim_end().strip_prefix("http://").and_then(|rest| rest.split_once("/?token="));
        let (address, token) = parts.with_context(|| format!("the first line is {url:?}"))?;
        Ok(Self { child, port: AdminPort(address.parse()?), token: token.to_owned() })
    }

    /// Sends a request with the cookie of the token.
    fn send(&self, method: &str, path: &str, header: &str, form: &str) -> Result<Response> {
        let cookie = format!("Cookie: walrus-{}={}", self.port.0.port(), self.token);
        self.port.send(method, path, &[&cookie, header], form)
    }

    fn get(&self, path: &str) -> Result<Response> {
        self.send("GET", path, "Sec-Fetch-Site: same-origin", "")
    }

    fn until_shows(&self, path: &str, part: &str) -> Result<String> {
        eventually(part, || {
            let Response { body, .. } = self.get(path)?;
            ensure!(body.contains(part), "{path}: {body}");
            Ok(body)
        })
    }
}

impl Drop for Web {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// The text between `before` and the next quote.
fn attribute<'a>(page: &'a str, before: &str) -> Result<&'a str> {
    let (_, rest) = page.split_once(before).with_context(|| format!("no {before} in {page}"))?;
    Ok(rest.split_once('"').context("an end")?.0)
}

#[test]
fn idle_connections_of_one_address_leave_places_for_others() -> Result<()> {
    let web = Web::start(&["--demo"])?;
    let mut idle = Vec::new();
    // The console has 512 places.
    for _ in 0..520 {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&SocketAddr::from(([127, 0, 0, 2], 0)).into())?;
        socket.connect(&web.port.0.into())?;
        idle.push(TcpStream::from(socket));
    }
    // Without the reserve, the last one would wait for a place, and end after the first one.
    let last = idle.last_mut().context("a connection")?;
    assert_eq!(last.read(&mut [0])?, 0);
    assert_eq!(web.get("/")?.status, 200);
    idle[0].set_nonblocking(true)?;
    let is_open = idle[0].peek(&mut [0]).is_err_and(|why| why.kind() == ErrorKind::WouldBlock);
    ensure!(is_open, "the page has waited until the idle connections were closed");
    Ok(())
}

#[test]
fn only_the_token_of_this_start_opens_a_page() -> Result<()> {
    let web = Web::start(&["--demo"])?;
    let other = Web::start(&["--demo"])?;
    for path in ["/", "/topics?token=", &format!("/topics?token={}", other.token), "/find?q=o"] {
        let Response { status, body, .. } = web.port.get(path)?;
        ensure!(status == 401 && !body.contains("orders"), "{path}: {status} {body}");
    }
    let Response { status, head, .. } = web.port.get(&format!("/topics?token={}", web.token))?;
    ensure!(status == 200 && head.contains("httponly"), "{head}");
    ensure!(
        head.contains("content-security-policy: default-src 'none'; script-src 'self';"),
        "{head}"
    );
    web.until_shows("/topics", "orders").map(drop)
}

#[test]
fn the_token_is_of_no_use_to_another_site_or_under_another_name() -> Result<()> {
    let web = Web::start(&["--demo"])?;
    let posted = |origin| Ok::<_, anyhow::Error>(web.send("POST", "/lock", origin, "")?.status);
    assert_eq!(posted("Origin: http://localhost")?, 303);
    assert_eq!(posted("Origin: http://other.example.org")?, 403);

    let mut stream = TcpStream::connect(web.port.0)?;
    write!(stream, "GET /?token={} HTTP/1.0\r\nHost: other.example.org\r\n\r\n", web.token)?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    ensure!(response.contains(" 403 ") && response.contains("--web-host"), "{response}");
    Ok(())
}

#[test]
fn another_address_than_loopback_needs_tls_or_the_flag_for_the_token() -> Result<()> {
    let outcome = process::run(command("walrus-tui")?.args(["--demo", "--web", "0.0.0.0:0"]))?;
    ensure!(outcome.status == 2 && outcome.out.is_empty(), "{outcome:?}");
    ensure!(
        outcome.err.contains("--web-certificate") && outcome.err.contains("--web-allow-token"),
        "{outcome:?}"
    );
    Ok(())
}

#[test]
fn a_recording_has_a_url_for_each_moment_and_cannot_be_changed() -> Result<()> {
    let folder = folder()?;
    let file = folder.path().join("demo.rec");
    let file = file.to_str().context("a path of text")?;
    process::run(command("walrus-tui")?.args(["--demo", "--once", "--record", file]))?.text()?;
    let web = Web::start(&["replay", file])?;
    let link = web.get("/nodes?at=12:40:30")?;
    let moment = link.head.lines().find_map(|line| line.strip_prefix("location: /nodes?at="));
    let page = web.until_shows(
        &format!("/nodes?at={}", moment.context("a redirect")?.to_uppercase()),
        "As it was at",
    )?;
    ensure!(page.contains("12:40:30") && !page.contains("/plan?"), "{page}");
    web.until_shows("/plan?command=topic+delete+orders", "a recording cannot be changed").map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_deletion_needs_the_name_and_the_past_still_has_the_topic() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 1, &NodeSettings::default())?;
    cluster.ctl(&["topic", "create", "orders"])?;
    cluster.ctl(&["group", "reset", "billing", "--topic", "orders", "--to", "0", "--yes"])?;
    let admin = cluster.node(1).admin();
    let web = Web::start(&["--endpoint", &admin.0.to_string()])?;
    let before = web.until_shows("/leases", "orders/0")?;
    // A link has whole seconds, so the deletion must be in a later one.
    let moment = attribute(&before, "href=\"/leases?at=")?;
    eventually("the next second", || {
        ensure!(!web.get("/leases")?.body.contains(moment));
        Ok(())
    })?;

    let mut page = web.until_shows("/plan?command=topic+delete+orders", "to confirm")?;
    for (typed, exists) in [("order", true), ("orders", false)] {
        let plan = attribute(&page, "name=\"plan\" value=\"")?;
        page = web
            .send(
                "POST",
                "/run",
                "Origin: http://localhost",
                &format!("plan={plan}&confirm={typed}"),
            )?
            .body;
        ensure!((admin.get("/v1/topics/orders")?.status == 200) == exists, "{typed}: {page}");
    }
    web.until_shows(&format!("/leases?at={moment}"), "orders/0").map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn what_has_happened_to_a_record_is_on_the_pages_and_in_a_bundle() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 1, &NodeSettings::default())?;
    let admin = cluster.node(1).admin().0.to_string();
    cluster.ctl(&["topic", "create", "orders"])?;
    let mut producer = command("walrusctl")?;
    process::feed(producer.args(["--endpoint", &admin, "produce", "orders/0"]), b"a\nb\n")?
        .text()?;

    let web = Web::start(&["--endpoint", &admin])?;
    web.until_shows("/timeline/topic/orders", "walrus@127.0.0.1")?;
    web.until_shows("/instances/topic/orders", "has written 2 records")?;
    cluster.ctl(&["group", "reset", "<i>billing", "--topic", "orders", "--to", "1", "--yes"])?;
    let page = web.until_shows("/timeline/group/%3Ci%3Ebilling", "the nodes remember nothing")?;
    ensure!(page.contains("&lt;i&gt;billing") && !page.contains("<i>"), "{page}");
    let page = web.until_shows("/topics/orders/0/records", "Who got this record?")?;
    let path = format!("/follow/{}", attribute(&page, "href=\"/follow/")?);
    let page = web.until_shows(&path, "written by walrus@127.0.0.1")?;
    ensure!(page.contains("not that an application has processed it"), "{page}");
    web.until_shows("/trace/walrus", "running for")?;
    let mut producer = command("walrusctl")?;
    process::feed(producer.args(["--endpoint", &admin, "produce", "orders/0"]), b"c\n")?.text()?;
    web.until_shows("/trace/walrus", "&gt; Produce")?;

    let bundle = folder.path().join("bundle.tar.gz");
    let bundle = bundle.to_str().context("a path of text")?;
    cluster.ctl(&["bundle", bundle])?;
    for (screen, part) in [("timeline", "walrus@127.0.0.1"), ("instances", "has written")] {
        let flags = ["replay", bundle, "--once", "--at", "+0s", "--of", "topic:orders", "--screen"];
        let shown = process::run(command("walrus-tui")?.args(flags).arg(screen))?.text()?;
        ensure!(shown.contains(part), "{shown}");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_plan_is_refused_if_what_it_shows_has_changed() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 1, &NodeSettings::default())?;
    let ctl = |line: &str| cluster.ctl(&Vec::from_iter(line.split(' ')));
    ctl("topic create orders --set retention.ms=20d")?;
    let admin = cluster.node(1).admin();
    let mut producer = command("walrusctl")?;
    process::feed(
        producer.args(["--endpoint", &admin.0.to_string(), "produce", "orders/0"]),
        b"a\nb\nc\n",
    )?
    .text()?;
    ctl("group reset billing --topic orders --to 0 --yes")?;
    let web = Web::start(&["--endpoint", &admin.0.to_string()])?;
    for (typed, meanwhile, confirm, path, kept) in [
        (
            "topic+alter+orders+retention.ms=30d",
            "topic alter orders --set retention.ms=-1 --yes",
            "orders",
            "/v1/definition",
            "\"-1\"",
        ),
        (
            "group+reset+billing+%2B1",
            "group reset billing --to 3 --yes",
            "billing",
            "/v1/groups/billing",
            "\"committed\":3",
        ),
    ] {
        let page = web.until_shows(&format!("/plan?command={typed}"), "Carry out")?;
        ctl(meanwhile)?;
        let form =
            format!("plan={}&confirm={confirm}", attribute(&page, "name=\"plan\" value=\"")?);
        let Response { body, .. } = web.send("POST", "/run", "Origin: http://localhost", &form)?;
        ensure!(body.contains("the plan is out of date"), "{typed}: {body}");
        admin.until_contains(path, kept)?;
    }
    Ok(())
}

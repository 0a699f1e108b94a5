//! A node with the settings of a Redpanda container. The image itself is tested in
//! `tests/interop/image`.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    process::Command,
};

use walrus_testing::process;

use crate::daemon_dev::Node;

fn walrusd() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_walrusd"));
    command.env_clear();
    command
}

#[track_caller]
fn expect(at: SocketAddr, path: &str, status: u16, text: &str) {
    let mut stream = TcpStream::connect(at).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with(&format!("HTTP/1.1 {status} ")), "{path}: {response}");
    assert!(response.contains(text), "{path}: {response}");
}

#[test]
fn the_registry_has_all_its_ports_and_redpanda_s_ports_serve_only_the_health_check() {
    let dir = tempfile::tempdir().unwrap();
    // The system gives this address to nobody else, so its ports stay free.
    let free = [(); 7].map(|()| TcpListener::bind("127.0.61.1:0").unwrap());
    let [inner, outer, peer, registry, second_registry, admin, proxy] =
        free.map(|listener| listener.local_addr().unwrap());
    let arguments = format!(
        "--kafka-addr host://{outer},net://{inner} --rpc-addr {peer} --pandaproxy-addr {proxy} \
         --advertise-kafka-addr host://localhost:1,net://{inner} \
         --schema-registry-addr {registry},{second_registry} --set redpanda.admin={admin} \
         --set redpanda.data_directory={0} --config {0}/redpanda.yaml",
        dir.path().display()
    );
    let settings =
        process::run(walrusd().args(["config", "import", "--redpanda", "--", &arguments]));
    let file = dir.path().join("walrusd.yaml");
    fs::write(&file, settings.unwrap().text().unwrap()).unwrap();
    // `--dev` only adds a free port for operators, and the line that says that the node is ready.
    let _node = Node::spawn(walrusd().args(["--dev", "--config"]).arg(file)).ready();

    expect(admin, "/v1/status/ready", 200, &format!("\"kafka\":\"{inner}\""));
    expect(registry, "/subjects", 200, "[]");
    expect(second_registry, "/subjects", 200, "[]");
    expect(admin, "/", 404, "This is Walrus");
    expect(admin, "/v1/nodes", 404, "This is Walrus");
    expect(proxy, "/topics", 501, "no HTTP proxy");
}

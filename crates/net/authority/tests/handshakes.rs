//! Handshakes and reads between an [`Acceptor`] and a [`Connector`] on loopback, with certificates in
//! real files.

use std::{fs, io, net::Ipv4Addr, path::Path, time::Duration};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::timeout,
};
use walrus_authority::{Authority, Purpose, Wanted, client_files, hosts_of, make_authorities};
use walrus_host::net::{TcpListener, TcpStream};
use walrus_tls::{
    Acceptor, Certificate, Clients, Connector, Files, ReadHalf, Stream, WriteHalf, folder,
};

const PATIENCE: Duration = Duration::from_secs(30);

fn issue(authority: &Authority, files: &Files, name: &str, purpose: Purpose, days: u64) {
    let hosts = hosts_of(&[name.to_owned()]);
    let hosts = if purpose == Purpose::Client { &[][..] } else { &hosts };
    let wanted = Wanted { purpose, name, organisation: None, hosts, days };
    authority.issue(&wanted, files).expect("a certificate");
}

/// A directory with authorities, and certificates for `node1`, nodes and the client `alice`.
fn new_folder() -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a folder");
    let (clients, nodes) = make_authorities(dir.path()).expect("authorities");
    issue(&clients, &folder::server(dir.path()), "node1", Purpose::Server, 1);
    issue(&nodes, &folder::peer(dir.path()), "node1", Purpose::Peer, 1);
    issue(&clients, &client_files(dir.path(), "alice"), "alice", Purpose::Client, 1);
    dir
}

/// What the client shows and the server then knows, or the error of each side.
type Outcome = (io::Result<()>, io::Result<Option<Certificate>>);

async fn shake(acceptor: &Acceptor, connector: &Connector, host: &str) -> Outcome {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
    let at = listener.local_addr().expect("its address");
    let server = async {
        let (stream, _) = listener.accept().await?;
        let (mut stream, shown) = acceptor.accept(stream).await?;
        stream.write_all(b"x").await?;
        stream.flush().await?;
        io::Result::Ok(shown)
    };
    let client = async {
        let mut stream: Stream = connector.connect(host, TcpStream::connect(at).await?).await?;
        // With TLS 1.3 the refusal of a client certificate arrives with the first data.
        stream.read_exact(&mut [0]).await.map(drop)
    };
    tokio::join!(client, server)
}

#[tokio::test]
async fn each_side_refuses_what_it_cannot_trust_and_says_why() {
    let own = new_folder();
    let other = new_folder();
    let own = own.path();
    let other = other.path();
    let acceptor = |clients| Acceptor::load(folder::server(own), clients).unwrap();
    let may = acceptor(Clients::MayShow);
    let must = acceptor(Clients::MustShow);
    let trusting = |dir: &Path| Connector::trusting(&dir.join(folder::CA)).unwrap();
    let alice = Connector::load(&client_files(own, "alice")).unwrap();
    let stranger = Files { authority: own.join(folder::CA), ..client_files(other, "alice") };
    let stranger = Connector::load(&stranger).unwrap();

    for (what, acceptor, connector, host, expected) in [
        ("a name of the certificate", &may, &trusting(own), "node1", None),
        ("an address of the certificate", &may, &trusting(own), "127.0.0.1", None),
        ("a client that shows its certificate", &must, &alice, "localhost", None),
        ("another name", &may, &trusting(own), "node2", Some("not valid for the name node2")),
        ("another authority", &may, &trusting(other), "node1", Some("no chain to a trusted CA")),
        (
            "no certificate of the client",
            &must,
            &trusting(own),
            "node1",
            Some("needs a certificate"),
        ),
        ("a client of another cluster", &may, &stranger, "node1", Some("does not trust the CA")),
    ] {
        let (client, server) = shake(acceptor, connector, host).await;
        match expected {
            None => assert!(client.is_ok() && server.is_ok(), "{what}: {client:?}, {server:?}"),
            Some(why) => {
                let said = client.unwrap_err().to_string();
                assert!(said.contains(why), "{what}: {said}");
                assert!(server.is_err(), "{what}");
            }
        }
    }
    let (_, server) = shake(&must, &alice, "node1").await;
    assert_eq!(server.unwrap().unwrap().subject, "CN=alice");
}

#[tokio::test]
async fn an_expired_certificate_is_refused() {
    let dir = new_folder();
    let clients = Authority::of_clients(dir.path()).unwrap();
    issue(&clients, &folder::server(dir.path()), "node1", Purpose::Server, 0);
    let acceptor = Acceptor::load(folder::server(dir.path()), Clients::MayShow).unwrap();
    let connector = Connector::trusting(&dir.path().join(folder::CA)).unwrap();
    // It ends at the second in which it was made.
    tokio::time::sleep(std::time::Duration::from_millis(1100)).await;
    let (client, _) = shake(&acceptor, &connector, "node1").await;
    let why = client.unwrap_err().to_string();
    assert!(why.contains("expired"), "{why}");
}

#[tokio::test]
async fn expiry_ends_open_connections_and_resumed_sessions() {
    let dir = new_folder();
    let files = client_files(dir.path(), "alice");
    let clients = Authority::of_clients(dir.path()).unwrap();
    let acceptor = Acceptor::load(folder::server(dir.path()), Clients::MayShowAny).unwrap();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    // It is valid until the end of the second in which it was made.
    let in_time = async {
        loop {
            issue(&clients, &files, "alice", Purpose::Client, 0);
            let alice = Connector::load(&files).unwrap();
            let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let server = acceptor.accept(listener.accept().await.unwrap().0);
            let open = tokio::try_join!(alice.connect("node1", client), server);
            if let (Ok((client, (server, _))), (Ok(()), _)) =
                (open, shake(&acceptor, &alice, "node1").await)
            {
                return (alice, client, server);
            }
        }
    };
    let (alice, mut client, mut server) = timeout(PATIENCE, in_time).await.unwrap();
    tokio::time::sleep(Duration::from_millis(1100)).await;
    client.write_all(b"x").await.unwrap();
    let resumed = shake(&acceptor, &alice, "node1").await.0.unwrap_err();
    for why in [server.read(&mut [0]).await.unwrap_err(), resumed] {
        assert!(why.to_string().contains("expired"), "{why}");
    }
}

#[tokio::test]
async fn a_session_is_resumed_only_on_a_port_that_asks_the_same() {
    let dir = new_folder();
    let acceptor = Acceptor::load(folder::server(dir.path()), Clients::MayShow).unwrap();
    let nobody = Connector::trusting(&dir.path().join(folder::CA)).unwrap();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    for (clients, is_resumed) in [(Clients::MayShow, true), (Clients::MustShow, false)] {
        shake(&acceptor, &nobody, "node1").await.0.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let server = acceptor.accept_from(clients, listener.accept().await.unwrap().0);
        let kind = match tokio::join!(nobody.connect("node1", client), server).1 {
            Ok((Stream::Tls(stream), _)) => stream.get_ref().1.handshake_kind(),
            _ => None,
        };
        assert_eq!(format!("{kind:?}"), if is_resumed { "Some(Resumed)" } else { "None" });
    }
}

#[tokio::test]
async fn new_files_are_used_at_once_and_broken_ones_never() {
    let dir = new_folder();
    let files = folder::server(dir.path());
    let acceptor = Acceptor::load(files.clone(), Clients::MayShow).unwrap();
    let connector = Connector::trusting(&files.authority).unwrap();
    assert!(acceptor.changed().unwrap().is_none(), "nothing has changed");

    let clients = Authority::of_clients(dir.path()).unwrap();
    issue(&clients, &files, "node9", Purpose::Server, 30);
    assert!(shake(&acceptor, &connector, "node1").await.0.is_ok(), "not read yet");
    acceptor.replace(&acceptor.changed().unwrap().unwrap());
    assert!(shake(&acceptor, &connector, "node9").await.0.is_ok());
    assert!(shake(&acceptor, &connector, "node1").await.0.is_err());

    for (what, file, text) in [
        ("no certificate", &files.certificate, "nothing"),
        ("the key of another certificate", &files.key, ""),
    ] {
        let before = fs::read(file).unwrap();
        let text = match text {
            "" => fs::read(client_files(dir.path(), "alice").key).unwrap(),
            text => text.into(),
        };
        fs::write(file, text).unwrap();
        assert!(acceptor.changed().is_err(), "{what}");
        assert!(shake(&acceptor, &connector, "node9").await.0.is_ok(), "{what}");
        fs::write(file, before).unwrap();
    }
}

#[tokio::test]
async fn nodes_know_each_other_by_one_name_whatever_their_addresses_are() {
    let dir = new_folder();
    let files = folder::peer(dir.path());
    let acceptor = Acceptor::load(files.clone(), Clients::MustShow).unwrap();
    let connector = Connector::load(&files).unwrap();
    let (client, server) = shake(&acceptor, &connector, folder::PEER_NAME).await;
    client.unwrap();
    assert!(server.unwrap().unwrap().is_for(folder::PEER_NAME));
}

#[test]
fn files_are_read_as_editors_save_them() {
    let dir = new_folder();
    let files = folder::server(dir.path());
    for (what, change) in [
        (
            "byte-order mark",
            &(|text: String| format!("\u{feff}{text}")) as &dyn Fn(String) -> String,
        ),
        ("CRLF", &|text| text.replace('\n', "\r\n")),
        ("text before it", &|text| format!("subject=CN = node1\n{text}")),
        ("no end of the last line", &|text| text.trim_end().to_owned()),
    ] {
        let whole = fs::read_to_string(&files.certificate).unwrap();
        fs::write(&files.certificate, change(whole.clone())).unwrap();
        let read = Certificate::read_all(&files.certificate);
        assert_eq!(read.unwrap()[0].subject, "CN=node1", "{what}");
        assert!(Acceptor::load(files.clone(), Clients::MayShow).is_ok(), "{what}");
        fs::write(&files.certificate, whole).unwrap();
    }
}

/// A connection from a client to the two halves of a server.
async fn connected(is_encrypted: bool) -> io::Result<(Stream, ReadHalf, WriteHalf)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let client = TcpStream::connect(listener.local_addr()?).await?;
    let server = listener.accept().await?.0;
    client.set_nodelay(true)?;
    let (client, server) = if is_encrypted {
        let dir = new_folder();
        let acceptor = Acceptor::load(folder::server(dir.path()), Clients::MayShow).expect("files");
        let connector = Connector::trusting(&dir.path().join(folder::CA)).expect("an authority");
        let both = tokio::try_join!(connector.connect("node1", client), acceptor.accept(server))?;
        (both.0, both.1.0)
    } else {
        (client.into(), server.into())
    };
    let (read, write) = server.into_split();
    Ok((client, read, write))
}

#[tokio::test]
async fn a_reader_that_expects_much_is_not_woken_for_little_until_it_expects_nothing() {
    for is_encrypted in [false, true] {
        let (mut client, mut read, mut write) = connected(is_encrypted).await.unwrap();
        let mut byte = [0];
        let mut other = [0];
        assert!(read.expect(1 << 20));
        let little = async {
            client.write_all(b"a").await?;
            // Two turns of the runtime, in which the reader would be woken.
            for _ in 0..2 {
                tokio::try_join!(biased; client.read_exact(&mut other), write.write_all(b"x"))?;
            }
            io::Result::Ok(())
        };
        tokio::select! {
            biased;
            _ = read.read(&mut byte) => panic!("woken for one byte; TLS: {is_encrypted}"),
            sent = little => sent.unwrap(),
        }
        assert!(!read.expect(0));
        timeout(PATIENCE, read.read_exact(&mut byte)).await.unwrap().unwrap();
        assert_eq!(&byte, b"a");
    }
}

#[tokio::test]
async fn a_reader_that_expects_the_rest_of_a_message_gets_its_last_byte() {
    for is_encrypted in [false, true] {
        let (mut client, mut read, _write) = connected(is_encrypted).await.unwrap();
        for (length, piece) in [(1, 1), (40_000, 1000), (140_000, 9001), (1_000_000, 200_000)] {
            let sent: Vec<u8> = (0..251).cycle().take(length).collect();
            let send = async {
                for piece in sent.chunks(piece) {
                    client.write_all(piece).await?;
                    client.flush().await?;
                    tokio::task::yield_now().await;
                }
                io::Result::Ok(())
            };
            let mut received = Vec::with_capacity(length);
            let receive = async {
                while received.len() < length {
                    read.expect(length - received.len());
                    assert_ne!(read.read_buf(&mut received).await?, 0);
                }
                Ok(())
            };
            let both = timeout(PATIENCE, async { tokio::try_join!(send, receive) }).await;
            assert!(matches!(both, Ok(Ok(_))) && received == sent, "{length}; TLS: {is_encrypted}");
        }
    }
}

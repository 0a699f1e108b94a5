//! `walrusctl tls`: authorities and certificates. Sends no requests to a cluster.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use serde::Serialize;
use walrus_admin_api::Kind;
use walrus_authority::{
    Authority, Purpose, Wanted, client_files, hosts_of, make_authorities, write_both,
};
use walrus_tls::{Certificate, Files, folder};

use crate::{
    cli::{Issue, Role, Tls},
    cmd::join_token,
    failure::{Exit, Failure},
    out::{Console, Flush, list, table},
};

/// Certificates as they are shown.
#[derive(Debug, Serialize)]
struct CertificateList {
    items: Vec<Shown>,
}

impl Kind for CertificateList {
    const KIND: &'static str = "CertificateList";
}

#[derive(Debug, Serialize)]
struct Shown {
    file: String,
    subject: String,
    names: Vec<String>,
    days_left: u64,
    serial: String,
}

fn failed(why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Failed, "no certificate was made", why)
}

/// Runs a verb of `walrusctl tls`. `dir` is the value of `--tls-dir`.
///
/// # Errors
/// A file cannot be read or written.
pub(crate) fn run(verb: &Tls, dir: Option<&Path>, console: &Console) -> Result<(), Failure> {
    let named = || {
        dir.ok_or_else(|| {
            Failure::new(Exit::Usage, "the directory of the CAs is missing", "--tls-dir")
                .next("walrusctl --tls-dir DIR tls …, with a DIR of walrusctl tls init")
        })
    };
    match verb {
        Tls::Init { dir, host, days } => init(dir, host, *days, console),
        Tls::Issue { whom: Issue::Node { name, host, out, days } } => {
            let out = out.clone().unwrap_or_else(|| PathBuf::from(name));
            node(named()?, &out, name, host, *days, console)
        }
        Tls::Issue { whom: Issue::Client { name, role, out, renew, days } } => {
            let dir = named()?;
            let out = out.as_deref().unwrap_or(dir);
            client(dir, out, name, *role, *renew, *days, console)
        }
        Tls::Invite(invite) => {
            // No token is printed that could not be used.
            authorities(named()?)?;
            join_token::invite(named()?, invite, console)
        }
        Tls::Join { dir, token_file } => {
            check_no_authority(dir)?;
            join_token::join(dir, token_file)?;
            console.note(format_args!("start the node with --tls-dir {}", dir.display()));
            show(&[folder::server(dir).certificate, folder::peer(dir).certificate], console)
        }
        Tls::Rotate { days } => rotate(named()?, *days, console),
        Tls::Show { files } if files.is_empty() => {
            let dir = named()?;
            let own = [folder::server(dir), folder::peer(dir), folder::admin(dir)];
            let mut files: Vec<PathBuf> =
                own.into_iter().map(|files| files.or_key_store().certificate).collect();
            files.extend([dir.join(folder::CA), dir.join(folder::NODE_CA)]);
            files.retain(|file| file.try_exists().unwrap_or(true));
            show(&files, console)
        }
        Tls::Revoke { .. } | Tls::Revoked => unreachable!("they are requests to a cluster"),
        Tls::Show { files } => show(files, console),
    }
}

fn hostname() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

fn init(dir: &Path, hosts: &[String], days: u64, console: &Console) -> Result<(), Failure> {
    let (clients, nodes) = make_authorities(dir).map_err(failed)?;
    let name = hosts.first().cloned().unwrap_or_else(hostname);
    let mut named = vec![name.clone()];
    named.extend(hosts.iter().cloned());
    let hosts = hosts_of(&named);
    issue_node(&clients, &nodes, dir, &name, &hosts, days)?;
    issue_admin(&clients, dir, days)?;
    let at = dir.display();
    console.note(format_args!(
        "start a node:        walrusd --tls-dir {at} --login scram\n\
         administer it:       walrusctl --tls-dir {at} user create alice --password-file FILE\n\
         clients trust:       {at}/{}\n\
         keep them safe:      {at}/{} and {at}/{}: whoever has them can be anybody",
        folder::CA,
        folder::CA_KEY,
        folder::NODE_CA_KEY
    ));
    let files = [folder::server(dir), folder::peer(dir), folder::admin(dir)];
    show(&files.map(|files| files.certificate), console)
}

fn issue_node(
    clients: &Authority,
    nodes: &Authority,
    dir: &Path,
    name: &str,
    hosts: &[String],
    days: u64,
) -> Result<(), Failure> {
    let wanted = |purpose| Wanted { purpose, name, organisation: None, hosts, days };
    clients.issue(&wanted(Purpose::Server), &folder::server(dir)).map_err(failed)?;
    nodes.issue(&wanted(Purpose::Peer), &folder::peer(dir)).map_err(failed)?;
    Ok(())
}

fn issue_admin(clients: &Authority, dir: &Path, days: u64) -> Result<(), Failure> {
    let wanted = Wanted {
        purpose: Purpose::Client,
        name: "admin",
        organisation: Some(folder::ADMINS),
        hosts: &[],
        days,
    };
    clients.issue(&wanted, &folder::admin(dir)).map_err(failed)?;
    Ok(())
}

fn authorities(dir: &Path) -> Result<(Authority, Authority), Failure> {
    let clients = Authority::of_clients(dir).map_err(failed)?;
    Ok((clients, Authority::of_nodes(dir).map_err(failed)?))
}

/// Refuses to write the files of a node over those of an authority.
fn check_no_authority(out: &Path) -> Result<(), Failure> {
    if out.join(folder::CA_KEY).try_exists().map_err(failed)? {
        let why = format!("{} is the directory of a CA", out.display());
        return Err(Failure::new(Exit::Usage, "no certificate was made", why)
            .next("choose another directory, or renew that node: walrusctl tls rotate"));
    }
    Ok(())
}

fn node(
    dir: &Path,
    out: &Path,
    name: &str,
    hosts: &[String],
    days: u64,
    console: &Console,
) -> Result<(), Failure> {
    let (clients, nodes) = authorities(dir)?;
    check_no_authority(out)?;
    let mut named = vec![name.to_owned()];
    named.extend(hosts.iter().cloned());
    fs::create_dir_all(out).map_err(failed)?;
    issue_node(&clients, &nodes, out, name, &hosts_of(&named), days)?;
    for authority in [folder::CA, folder::NODE_CA] {
        fs::copy(dir.join(authority), out.join(authority)).map_err(failed)?;
    }
    let at = out.display();
    console.note(format_args!(
        "copy the directory {at} to that machine, and start its node with --tls-dir {at}"
    ));
    show(&[folder::server(out).certificate, folder::peer(out).certificate], console)
}

fn client(
    dir: &Path,
    out: &Path,
    name: &str,
    role: Option<Role>,
    renew: bool,
    days: u64,
    console: &Console,
) -> Result<(), Failure> {
    if name.is_empty() || name.contains(['/', '\0']) {
        return Err(Failure::new(
            Exit::Usage,
            format_args!("{name:?} is not a user"),
            "no file was written",
        ));
    }
    let files = Files { authority: out.join(folder::CA), ..client_files(out, name) };
    check_free(&files, name, renew)?;
    let clients = Authority::of_clients(dir).map_err(failed)?;
    let organisation = role.map(|role| match role {
        Role::Viewer => folder::VIEWERS,
        Role::Operator => folder::OPERATORS,
        Role::Admin => folder::ADMINS,
    });
    fs::create_dir_all(out).map_err(failed)?;
    let wanted = Wanted { purpose: Purpose::Client, name, organisation, hosts: &[], days };
    let made = clients.issue(&wanted, &files).map_err(failed)?;
    let both = out.join(format!("{name}.java.pem"));
    write_both(&files, &both).map_err(failed)?;
    if !files.authority.try_exists().map_err(failed)? {
        fs::copy(dir.join(folder::CA), &files.authority).map_err(failed)?;
    }
    console.note(settings_of(&files, &both, &made));
    show(&[files.certificate], console)
}

/// Refuses to replace the folder's own files, and those of another client.
fn check_free(files: &Files, name: &str, renew: bool) -> Result<(), Failure> {
    let at = files.certificate.display();
    let own = ["ca", "node-ca", "server", "peer", "admin"];
    if own.iter().any(|own| own.eq_ignore_ascii_case(name)) {
        let why = format!("{at} is a reserved name in a TLS directory");
        return Err(Failure::new(Exit::Usage, "no certificate was made", why)
            .next("choose another name; walrusctl tls rotate renews these files"));
    }
    let exists = files.key.try_exists().map_err(failed)?;
    if exists && !renew {
        let why = format!("{at} exists");
        return Err(Failure::new(Exit::Usage, "no certificate was made", why)
            .next("--renew replaces it; or choose another directory: --out DIR"));
    }
    Ok(())
}

/// Settings that can be copied into a client. `both` has certificate and key.
fn settings_of(files: &Files, both: &Path, made: &Certificate) -> String {
    let absolute = |path: &Path| {
        let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        path.display().to_string()
    };
    let certificate = absolute(&files.certificate);
    let key = absolute(&files.key);
    let ca = absolute(&files.authority);
    let subject = &made.subject;
    let both = absolute(both);
    format!(
        "Permissions:  walrusctl acl allow {subject} read,write topic:NAME\n\n\
         Java:         security.protocol=SSL\n\
         \x20             ssl.truststore.type=PEM\n\
         \x20             ssl.truststore.location={ca}\n\
         \x20             ssl.keystore.type=PEM\n\
         \x20             ssl.keystore.location={both}\n\n\
         librdkafka:   security.protocol=ssl\n\
         \x20             ssl.ca.location={ca}\n\
         \x20             ssl.certificate.location={certificate}\n\
         \x20             ssl.key.location={key}\n\n\
         kafka-python: security_protocol='SSL', ssl_cafile='{ca}',\n\
         \x20             ssl_certfile='{certificate}', ssl_keyfile='{key}'\n"
    )
}

fn rotate(dir: &Path, days: u64, console: &Console) -> Result<(), Failure> {
    let (clients, nodes) = authorities(dir)?;
    let server = read(&folder::server(dir).certificate)?.remove(0);
    let name = server.subject.strip_prefix("CN=").unwrap_or(&server.subject).to_owned();
    issue_node(&clients, &nodes, dir, &name, &server.names, days)?;
    issue_admin(&clients, dir, days)?;
    let files = [folder::server(dir), folder::peer(dir), folder::admin(dir)];
    show(&files.map(|files| files.certificate), console)
}

fn read(path: &Path) -> Result<Vec<Certificate>, Failure> {
    Certificate::read_all(path)
        .map_err(|why| Failure::new(Exit::Failed, "the certificate cannot be read", why))
}

fn show(files: &[PathBuf], console: &Console) -> Result<(), Failure> {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or(Duration::ZERO);
    let mut items = Vec::new();
    for file in files {
        items.extend(read(file)?.into_iter().map(|certificate| Shown {
            file: file.display().to_string(),
            days_left: certificate.days_left(now),
            subject: certificate.subject,
            names: certificate.names,
            serial: certificate.serial,
        }));
    }
    console.show(&CertificateList { items }, |all| {
        let head = [
            ("FILE", Flush::Left),
            ("SUBJECT", Flush::Left),
            ("DAYS LEFT", Flush::Right),
            ("NAMES", Flush::Left),
            ("SERIAL", Flush::Left),
        ];
        let row = |shown: &Shown| {
            let days = shown.days_left.to_string();
            vec![
                shown.file.clone(),
                shown.subject.clone(),
                days,
                list(&shown.names),
                shown.serial.clone(),
            ]
        };
        table(&head, &all.items.iter().map(row).collect::<Vec<_>>())
    })
}

//! `walrusd config import --secrets-dir`: writes the keys and passwords that the translated
//! settings name. Each call replaces those of the call before.

use std::{
    io::{self, Write as _},
    path::Path,
};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use walrus_authority::{AUTHORITY_DAYS, Authority, Purpose, Wanted, hosts_of};
use walrus_config::{
    SecurityConfig,
    import::{Peers, Secrets, Store, Stores},
};
use walrus_host::fs;
use walrus_tls::{Acceptor, Checks, Clients, Files, OwnKey, StoreError, TlsError, folder};

/// Shows that the contents of a directory may be replaced.
const MARK: &str = "made-by-walrusd";
const DIR_MODE: u32 = 0o700;
const FILE_MODE: u32 = 0o600;

/// Fills the directory, and checks that a node can load the certificates.
///
/// # Errors
/// A store cannot be used, or a file cannot be written. No message has a key or a password.
pub fn write(secrets: &Secrets) -> Result<()> {
    let dir = &secrets.dir;
    prepare(dir).with_context(|| format!("--secrets-dir {} cannot be used", dir.display()))?;
    if !secrets.users.is_empty() {
        let users = serde_json::to_string_pretty(&secrets.users)?;
        write_file(&dir.join(Secrets::USERS), &users)?;
    }
    for (name, stores) in &secrets.listeners {
        let own_dir = dir.join(Secrets::LISTENERS).join(name);
        fs::create_dir_all(&own_dir)?;
        convert(stores, folder::server(&own_dir), Clients::MayShow)?;
    }
    let node = dir.join(Secrets::NODE);
    fs::create_dir_all(&node)?;
    issue_for_operators(&node)?;
    issue_for_peers(&node, &secrets.peers)
}

fn prepare(dir: &Path) -> Result<()> {
    match fs::create_dir_with_mode(dir, DIR_MODE) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            let is_empty = fs::read_dir(dir)?.next().is_none();
            ensure!(
                is_empty || fs::try_exists(dir.join(MARK))?,
                "it has other files\n  next: name a new directory"
            );
            fs::set_mode(dir, DIR_MODE)?;
        }
        created => created?,
    }
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.ends_with(Secrets::NODE) || path.ends_with(Secrets::LISTENERS) {
            fs::remove_dir_all(path)?;
        } else if path.ends_with(Secrets::USERS) {
            fs::remove_file(path)?;
        }
    }
    write_file(&dir.join(MARK), "")
}

fn write_file(path: &Path, text: &str) -> Result<()> {
    let options = fs::File::options().write(true).create(true).truncate(true).mode(FILE_MODE);
    let written = options.open(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.with_context(|| format!("cannot write {}", path.display()))
}

/// Writes the stores as PEM files, and loads them as a node will.
fn convert(stores: &Stores, files: Files, clients: Clients) -> Result<Acceptor> {
    let Stores { own, trusted } = stores;
    let unusable =
        |store: &Store, why: StoreError| anyhow!("{} {why}\n  next: {}", store.label, why.next());
    let key = OwnKey::read(&own.bytes, own.password.as_deref(), own.key_password.as_deref());
    let key = key.map_err(|why| unusable(own, why))?;
    write_file(&files.key, &key.key_pem())?;
    write_file(&files.certificate, &key.chain_pem())?;
    if let Some(trusted) = trusted {
        let pem = walrus_tls::trusted_pem(&trusted.bytes, trusted.password.as_deref());
        write_file(&files.authority, &pem.map_err(|why| unusable(trusted, why))?)?;
    } else {
        // A port needs a CA, and this one signs nothing.
        Authority::for_one_use("Nobody", &files.authority)?;
    }
    let authority = files.authority.clone();
    Acceptor::load_with(files, clients, Checks::AsJava).map_err(|error| match error {
        TlsError::Unusable { path, why, next } => {
            let store = if path == authority { trusted.as_ref().unwrap_or(own) } else { own };
            anyhow!("{} {why}\n  next: {next}", store.label)
        }
        other => anyhow!("{} cannot be used: {other}", own.label),
    })
}

/// The admin port gets a CA of its own, because Kafka's CA has not chosen any administrators.
fn issue_for_operators(node: &Path) -> Result<()> {
    let authority = Authority::for_one_use("Walrus operators", &node.join(folder::CA))?;
    let hosts = hosts_of(&[]);
    authority.issue(&Wanted { hosts: &hosts, ..wanted(Purpose::Server) }, &folder::server(node))?;
    let admin =
        Wanted { name: "admin", organisation: Some(folder::ADMINS), ..wanted(Purpose::Client) };
    authority.issue(&admin, &folder::admin(node))?;
    Ok(())
}

fn issue_for_peers(node: &Path, peers: &Peers) -> Result<()> {
    let files = folder::peer(node);
    let authority = match peers {
        Peers::Password(user) => {
            Authority::of_password(&user.name, &user.password, &files.authority)?
        }
        Peers::Certificate { stores, super_user_of, is_alone } => {
            match use_for_peers(stores, super_user_of.as_deref(), &files) {
                Err(_) if *is_alone => Authority::for_one_use("Walrus nodes", &files.authority)?,
                outcome => return outcome,
            }
        }
        Peers::Nobody => Authority::for_one_use("Walrus nodes", &files.authority)?,
    };
    authority.issue(&wanted(Purpose::Peer), &files)?;
    Ok(())
}

fn use_for_peers(
    stores: &Stores,
    super_user_of: Option<&SecurityConfig>,
    files: &Files,
) -> Result<()> {
    let acceptor = convert(stores, files.clone(), Clients::MustShow)?;
    let label = &stores.own.label;
    if let Some(flaw) = acceptor.flaws(&[]).first() {
        bail!("other nodes would reject {label}: {}\n  next: {}", flaw.cause, flaw.next);
    }
    let subject = acceptor.path().remove(0).subject;
    ensure!(
        super_user_of.is_none_or(|security| security.is_super_user(&subject)),
        "{label} is for {subject}, which is no super user, so nodes cannot be distinguished from \
         clients\n  next: add the users of all nodes' certificates to KAFKA_SUPER_USERS"
    );
    Ok(())
}

fn wanted(purpose: Purpose) -> Wanted<'static> {
    Wanted { purpose, name: "node", organisation: None, hosts: &[], days: AUTHORITY_DAYS }
}

//! Section `listeners`: additional ports for clients, each with its own name and addresses.
//!
//! A client that connects to one of them gets the addresses that all nodes have for a listener of
//! that name. Applications in a container network, on the host and behind a NAT each need their own
//! one. The flags `--client-host`, `--client-port` and `--client-advertise` define the listener
//! [`CLIENT`].

use std::{collections::BTreeMap, fmt, path::Path, sync::Arc};

use serde_json::Value;

use super::{
    ClientAuth, HostPort, Login, Logins, NotAnAddress, Problem, Source, Tls,
    setting::{Conflict, Section, Setting, Slot},
    yaml::YamlValue,
};

/// The name of the listener that the section `client` defines.
pub const CLIENT: &str = "client";
/// The key of the setting and of the section in the file.
pub(super) const LISTENERS: &str = "listeners";
/// Most additional listeners of a node.
const LISTENERS_MAX: usize = 8;
const NAME_BYTES_MAX: usize = 32;
/// The keyword before the address that clients get.
const ADVERTISE: &str = "advertise";
/// The keywords before what differs from `security.tls` and `security.login`.
const TLS: &str = "tls";
const LOGIN: &str = "login";
const CLIENT_AUTH: &str = "client-auth";
const ALLOWED: &str = "NAME=HOST:PORT[,advertise=HOST:PORT][,tls=off|optional|required]\
                       [,login=scram+plain+oauthbearer+none][,client-auth=none|requested|required], \
                       several separated by commas; a name \
                       has up to 32 letters, digits, - and _, and is not client or advertise";

/// An additional port for clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientListener {
    /// Must be the same on all nodes.
    pub name: String,
    /// The address to bind; port 0 is any free port.
    pub bind: HostPort,
    /// The address that clients connect to; `None`: `bind`.
    pub advertise: Option<HostPort>,
    /// `None`: as `security.tls`.
    pub tls: Option<Tls>,
    /// `None`: as `security.login`.
    pub login: Option<Logins>,
    /// `None`: as `security.client-auth`.
    pub client_auth: Option<ClientAuth>,
}

impl ClientListener {
    /// The address that every client gets. `None` if `bind` is a wildcard and nothing is
    /// advertised: then each client gets the address that it connected to.
    pub fn advertised(&self) -> Option<HostPort> {
        let own = || (!self.bind.host.is_wildcard()).then(|| self.bind.clone());
        self.advertise.clone().or_else(own)
    }
}

impl fmt::Display for ClientListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, bind, advertise, tls, login, client_auth } = self;
        write!(f, "{name}={bind}")?;
        if let Some(at) = advertise {
            write!(f, ",{ADVERTISE}={at}")?;
        }
        if let Some(tls) = tls {
            write!(f, ",{TLS}={tls}")?;
        }
        if let Some(asked) = client_auth {
            write!(f, ",{CLIENT_AUTH}={asked}")?;
        }
        let Some(Logins(logins)) = login else { return Ok(()) };
        let logins: Vec<String> = logins.iter().map(Login::to_string).collect();
        write!(f, ",{LOGIN}={}", logins.join("+"))
    }
}

/// `listeners`: the additional ports for clients.
#[derive(Debug, Clone, Default)]
pub struct ListenersConfig {
    /// In the order of the setting, without the listener [`CLIENT`].
    pub further: Vec<ClientListener>,
}

impl Section for ListenersConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { further } = self;
        vec![
            Setting::new(
                LISTENERS,
                "Additional ports for clients, each with its own advertised address; clients of \
                 a listener get each node's address for that listener name",
                "None, because one address per node is enough inside one network. Add a listener \
                 for each network that reaches the nodes by other addresses: the host of \
                 containers, clients behind a NAT.",
                Listeners(further),
            )
            .flag("--listener")
            .env("WALRUS_LISTENERS"),
        ]
    }

    fn conflicts(&self) -> Vec<Conflict> {
        let refuse = |why| Conflict { key: LISTENERS, why };
        let names = self.further.iter().map(|listener| listener.name.as_str());
        let twice = names.enumerate().find(|(at, name)| {
            self.further[..*at].iter().any(|earlier| earlier.name.eq_ignore_ascii_case(name))
        });
        let twice = twice
            .map(|(_, name)| format!("contains the name {name} twice: give each listener its own"));
        let many = (self.further.len() > LISTENERS_MAX).then(|| {
            format!("has {} entries, and {LISTENERS_MAX} is the maximum", self.further.len())
        });
        let nowhere = self.further.iter().filter_map(|listener| {
            let at = listener.advertise.as_ref().filter(|at| at.host.is_wildcard())?;
            Some(format!(
                "must advertise an address that clients of {} can connect to, and {} is a \
                 wildcard: use a host name or an IP address",
                listener.name, at.host
            ))
        });
        twice.into_iter().chain(many).chain(nowhere).map(refuse).collect()
    }
}

/// The slot of all listeners. They are one value, so a flag replaces the whole list of the
/// variable, and that the list of the file.
struct Listeners<'a>(&'a mut Vec<ClientListener>);

impl Slot for Listeners<'_> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        *self.0 = read(given).map_err(|NotAnAddress| self.allowed())?;
        Ok(())
    }

    fn show(&self) -> Value {
        Value::from(self.0.iter().map(ClientListener::to_string).collect::<Vec<_>>())
    }

    fn allowed(&self) -> String {
        ALLOWED.into()
    }
}

/// Parses `NAME=HOST:PORT[,advertise=HOST:PORT][,tls=TLS][,login=LOGIN],…`.
fn read(given: &str) -> Result<Vec<ClientListener>, NotAnAddress> {
    let mut read: Vec<ClientListener> = Vec::new();
    for part in given.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let (name, at) = part.split_once('=').ok_or(NotAnAddress)?;
        let last = read.last_mut().ok_or(NotAnAddress);
        // A listener may be called tls or login: its value is an address.
        match name {
            ADVERTISE => set(&mut last?.advertise, at.parse()?)?,
            TLS if !at.contains(':') => set(&mut last?.tls, at.parse().ok().ok_or(NotAnAddress)?)?,
            CLIENT_AUTH if !at.contains(':') => {
                set(&mut last?.client_auth, at.parse().ok().ok_or(NotAnAddress)?)?;
            }
            LOGIN if !at.contains(':') => {
                let logins: Result<Vec<Login>, ()> = at.split('+').map(str::parse).collect();
                set(&mut last?.login, Logins(logins.ok().ok_or(NotAnAddress)?))?;
            }
            name => {
                let name = checked(name)?.to_owned();
                let bind = HostPort::to_bind(at)?;
                read.push(ClientListener {
                    name,
                    bind,
                    advertise: None,
                    tls: None,
                    login: None,
                    client_auth: None,
                });
            }
        }
    }
    Ok(read)
}

/// Stores a value that may be given once.
fn set<T>(at: &mut Option<T>, value: T) -> Result<(), NotAnAddress> {
    if at.replace(value).is_none() { Ok(()) } else { Err(NotAnAddress) }
}

pub(super) fn checked(name: &str) -> Result<&str, NotAnAddress> {
    let letter = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    let reserved = [CLIENT, ADVERTISE].iter().any(|word| word.eq_ignore_ascii_case(name));
    let fits = (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(letter) && !reserved;
    if fits { Ok(name) } else { Err(NotAnAddress) }
}

/// A listener in the file. `line` is that of its first value.
#[derive(Default)]
struct Entry {
    line: usize,
    bind: Option<String>,
    /// Further fields, as they stand in the text of the flag.
    further: String,
}

/// Converts the section `listeners.NAME.{bind,advertise}` of a file to the text of the flag, and
/// returns it with the line where the section begins.
///
/// # Errors
/// All problems of the section, with their lines.
pub(super) fn of_file(
    path: &Arc<Path>,
    leaves: Vec<YamlValue>,
) -> Result<(String, usize), Vec<Problem>> {
    let first = leaves.first().map_or(0, |leaf| leaf.line);
    let problem = |line, key: &str, why: String| Problem {
        source: Source::line_of(path, line),
        key: key.to_owned(),
        given: None,
        why,
    };
    let mut entries = BTreeMap::<String, Entry>::new();
    let mut problems = Vec::new();
    for YamlValue { key, value, line, .. } in leaves {
        let (name, field) = key.rsplit_once('.').unwrap_or((&key, ""));
        let entry = entries.entry(name.to_owned()).or_default();
        entry.line = if entry.line == 0 { line } else { entry.line };
        match (field, value) {
            (_, Err(why)) => problems.push(problem(line, &key, why)),
            ("bind", Ok(at)) => entry.bind = Some(at),
            (ADVERTISE | TLS | LOGIN | CLIENT_AUTH, Ok(given)) if given.is_empty() => {}
            (ADVERTISE | TLS | CLIENT_AUTH, Ok(given)) => {
                entry.further += &format!(",{field}={given}");
            }
            (LOGIN, Ok(given)) => {
                entry.further +=
                    &format!(",{field}={}", given.replace(", ", "+").replace(',', "+"));
            }
            (_, Ok(_)) => {
                let why =
                    "is not a setting; a listener has bind, advertise, tls, login and client-auth";
                problems.push(problem(line, &key, why.into()));
            }
        }
    }
    let mut texts = Vec::new();
    for (key, Entry { line, bind, further }) in entries {
        let name = key.strip_prefix(LISTENERS).and_then(|name| name.strip_prefix('.'));
        let name = name.unwrap_or(&key);
        let Some(bind) = bind else {
            problems.push(problem(line, &key, "needs bind, like 0.0.0.0:19091".into()));
            continue;
        };
        let text = format!("{name}={bind}{further}");
        match read(&text) {
            Ok(parsed) if parsed.len() == 1 => texts.push(text),
            Ok(_) | Err(NotAnAddress) => {
                problems.push(problem(line, &key, format!("is {text} and must be {ALLOWED}")));
            }
        }
    }
    if problems.is_empty() { Ok((texts.join(","), first)) } else { Err(problems) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_listeners_is_read_back_as_it_is_printed() {
        for given in [
            "inside=0.0.0.0:19091",
            "inside=0.0.0.0:19091,advertise=node1:19091",
            "A_b-1=[::]:0,far=10.0.0.1:1,advertise=kafka.example.org:443",
            "a=h:1,tls=optional,login=scram+none,b=h:2,advertise=c:3,tls=off",
            "tls=h:1,login=h:2,tls=off",
        ] {
            let read = read(given).unwrap();
            let shown: Vec<String> = read.iter().map(ClientListener::to_string).collect();
            assert_eq!(shown.join(","), given);
        }
        assert_eq!(read("").unwrap(), []);
        assert_eq!(read(" a=h:1 , b=h:2 ").unwrap().len(), 2);
    }

    #[test]
    fn invalid_listeners_are_refused() {
        let long = format!("{}=h:1", "x".repeat(NAME_BYTES_MAX + 1));
        for given in [
            "h:1",
            "=h:1",
            "a b=h:1",
            "a.b=h:1",
            "a=h",
            "a=h:65536",
            "client=h:1",
            "CLIENT=h:1",
            "advertise=h:1",
            "a=h:1,advertise=h:0",
            "a=h:1,advertise=h:1,advertise=h:2",
            "tls=off",
            "a=h:1,tls=on",
            "a=h:1,login=scram+kerberos",
            &long,
        ] {
            assert_eq!(read(given), Err(NotAnAddress), "{given:?}");
        }
    }

    #[test]
    fn contradicting_listeners_are_refused_by_name() {
        let many: Vec<String> =
            (0..=LISTENERS_MAX).map(|at| format!("l{at}=h:{}", at + 1)).collect();
        for (given, expected) in [
            ("a=h:1,b=h:2", None),
            ("a=h:1,A=h:2", Some("contains the name A twice")),
            (
                "a=h:1,advertise=0.0.0.0:1",
                Some("clients of a can connect to, and 0.0.0.0 is a wildcard"),
            ),
            (&many.join(","), Some("has 9 entries, and 8 is the maximum")),
        ] {
            let found = ListenersConfig { further: read(given).unwrap() }.conflicts();
            let why = found.first().map(|conflict| conflict.why.as_str());
            assert_eq!(why.is_some(), expected.is_some(), "{given}: {why:?}");
            assert!(why.unwrap_or("").contains(expected.unwrap_or("")), "{given}: {why:?}");
        }
    }
}

//! The users of `security.users-file`. Only this node knows them, so they exist before it serves,
//! and each start has exactly those of the file.

use std::collections::BTreeMap;

use walrus_config::{ClientListener, FileUser};
use walrus_host::random;
use walrus_login::{Credential, Mechanism, credential};

/// The mechanism whose credential stands for a password of PLAIN.
pub(super) const FOR_PLAIN: Mechanism = Mechanism::ScramSha256;

/// The users of one listener.
#[derive(Debug, Default)]
pub struct FileUsers {
    /// If there are any, nobody else logs in with PLAIN, as in Kafka.
    pub(super) plain: BTreeMap<String, Credential>,
    pub(super) scram: BTreeMap<(String, Mechanism), Credential>,
}

impl FileUsers {
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        let of_scram = self.scram.keys().map(|(name, _)| name);
        self.plain.keys().chain(of_scram).map(String::as_str)
    }

    /// The users of each listener. Each password takes milliseconds.
    pub fn of_listeners(users: &[FileUser], listeners: &[ClientListener]) -> Vec<Self> {
        let mut all: Vec<Self> = listeners.iter().map(|_| Self::default()).collect();
        for user in users {
            let scram = user.mechanism.scram();
            let salt: [u8; credential::SALT_BYTES] = random::any();
            let stored = credential::of_password(
                scram.unwrap_or(FOR_PLAIN),
                &user.password,
                salt.to_vec(),
                credential::ITERATIONS_DEFAULT,
            );
            for (listener, own) in listeners.iter().zip(&mut all) {
                if user.listener.as_ref().is_some_and(|name| *name != listener.name) {
                    continue;
                }
                match scram {
                    Some(scram) => own.scram.insert((user.name.clone(), scram), stored.clone()),
                    None => own.plain.insert(user.name.clone(), stored.clone()),
                };
            }
        }
        all
    }
}

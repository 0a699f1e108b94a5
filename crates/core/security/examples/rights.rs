//! How long a decision takes with many rules.
//!
//! ```sh
//! cargo run --release -p walrus-security --example rights -- 100000
//! ```
//!
//! The number is that of rules: a tenth each are prefixes, denials and rules for every topic.
#![expect(clippy::print_stdout, reason = "it is a program")]
#![expect(clippy::disallowed_methods, reason = "it measures time")]

use std::{
    env,
    error::Error,
    net::{IpAddr, Ipv4Addr},
    time::Instant,
};

use walrus_security::{
    Operation, PatternType, Permission, Requester, ResourceType, Rights, Rule, UserGroups, user,
};

const DECISIONS: u32 = 2_000_000;
const USERS: u32 = 1_000;

fn rule(number: u32) -> Rule {
    let of_ten = number % 10;
    let (pattern, name) = match of_ten {
        0 => (PatternType::Prefixed, format!("team{}-", number % 97)),
        1 if number < 100 => (PatternType::Literal, "*".to_owned()),
        _ => (PatternType::Literal, format!("team{}-topic{number}", number % 97)),
    };
    Rule {
        resource: ResourceType::Topic,
        name,
        pattern,
        principal: user(&format!("user{}", number % USERS)),
        host: "*".to_owned(),
        operation: if of_ten.is_multiple_of(2) { Operation::Read } else { Operation::Write },
        permission: if of_ten == 2 { Permission::Deny } else { Permission::Allow },
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let count: u32 = env::args().nth(1).map(|given| given.parse()).transpose()?.unwrap_or(10_000);
    let rules: Vec<Rule> = (0..count).map(rule).collect();
    let began = Instant::now();
    let rights = Rights::new(&rules, [], false);
    println!("an index of {count} rules was built in {:?}", began.elapsed());

    let host = IpAddr::V4(Ipv4Addr::LOCALHOST);
    let asked: Vec<(String, String)> = (0..4_096)
        .map(|at: u32| {
            let number = at.wrapping_mul(2_654_435_761) % count;
            (user(&format!("user{}", number % USERS)), format!("team{}-topic{number}", number % 97))
        })
        .collect();
    let began = Instant::now();
    let mut allowed = 0_u32;
    for (principal, topic) in asked.iter().cycle().take(DECISIONS as usize) {
        let who = Requester { principal, user_groups: UserGroups::NONE, host };
        let decision = rights.decide(who, Operation::Read, (ResourceType::Topic, topic));
        allowed += u32::from(decision.allowed);
    }
    let each = began.elapsed() / DECISIONS;
    println!(
        "a decision takes {each:?}; {}% were allowed",
        u64::from(allowed) * 100 / u64::from(DECISIONS)
    );
    Ok(())
}

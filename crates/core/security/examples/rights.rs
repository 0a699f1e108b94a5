//! How long a decision takes with many rules.
//!
//! ```sh
//! cargo run --release -p walrus-security --example rights -- 10000 300
//! ```
//!
//! The first number is that of rules: a tenth each are prefixes, denials and rules for every topic.
//! With a second, the rules name user groups instead of users, and the requester is in that many.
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
    user_group,
};

const DECISIONS: u32 = 2_000_000;
const USERS: u32 = 1_000;

fn rule(number: u32, principal: fn(&str) -> String) -> Rule {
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
        principal: principal(&format!("user{}", number % USERS)),
        host: "*".to_owned(),
        operation: if of_ten.is_multiple_of(2) { Operation::Read } else { Operation::Write },
        permission: if of_ten == 2 { Permission::Deny } else { Permission::Allow },
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let count: u32 = env::args().nth(1).map(|given| given.parse()).transpose()?.unwrap_or(10_000);
    let member_of: u32 = env::args().nth(2).map(|given| given.parse()).transpose()?.unwrap_or(0);
    let user_groups: &UserGroups = &(0..member_of).map(|number| format!("user{number}")).collect();
    let principal = if member_of == 0 { user } else { user_group };
    let rules: Vec<Rule> = (0..count).map(|number| rule(number, principal)).collect();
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
        let who = Requester { principal, user_groups, host };
        let decision = rights.decide(who, Operation::Read, ResourceType::Topic, topic);
        allowed += u32::from(decision.allowed);
    }
    let each = began.elapsed() / DECISIONS;
    println!(
        "a decision takes {each:?}; {}% were allowed",
        u64::from(allowed) * 100 / u64::from(DECISIONS)
    );
    Ok(())
}

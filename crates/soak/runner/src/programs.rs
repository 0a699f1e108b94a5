//! Finds the programs that a run starts.

use std::path::{Path, PathBuf};

use walrus_playbook::{
    does::{GROUP_PROTOCOL, STREAMS},
    rounds::{Feature, Rounds},
    spec::{Fault, Playbook, Target},
};

use crate::error::{Error, Kind};

/// Finds `walrusd` or `walrus-load`: by the variable `WALRUSD` or `WALRUS_LOAD`, beside this
/// program, or in PATH.
///
/// # Errors
/// It is not found.
pub fn find(name: &str) -> Result<PathBuf, Error> {
    let variable = name.to_uppercase().replace('-', "_");
    let own = std::env::current_exe().ok();
    let places = Places {
        given: std::env::var_os(&variable).filter(|path| !path.is_empty()).map(PathBuf::from),
        beside: own.and_then(|own| own.parent().map(Path::to_path_buf)),
        path: std::env::var_os("PATH")
            .map(|path| std::env::split_paths(&path).collect())
            .unwrap_or_default(),
    };
    places.find(name, &variable, Path::is_file)
}

/// Replaces program names in a playbook that have no directory, like `walrusd`, by their paths.
///
/// # Errors
/// A program is not found.
pub fn resolve(playbook: &mut Playbook) -> Result<(), Error> {
    for library in playbook.workloads.iter().filter_map(|workload| workload.does.library()) {
        find(library.program())?;
    }
    let actions = playbook.phases.iter_mut().flat_map(|phase| {
        let random = phase.random.iter_mut().flat_map(|random| &mut random.any_of);
        phase.steps.iter_mut().map(|step| &mut step.action).chain(random)
    });
    let upgrades = actions.filter_map(|action| match &mut action.fault {
        Fault::Upgrade { walrusd } => Some(walrusd),
        _ => None,
    });
    let own = match &mut playbook.cluster {
        Target::Local(local) => local.walrusd.as_mut(),
        Target::Existing(_) | Target::Kafka(_) => None,
    };
    for program in own.into_iter().chain(upgrades).filter(|program| !program.contains('/')) {
        *program = find(program)?.display().to_string();
    }
    Ok(())
}

/// Removes the features and settings that cannot run, and lists them.
pub fn fit(rounds: &mut Rounds) -> Vec<String> {
    let mut left_out = Vec::new();
    let is_upgraded =
        rounds.first.iter().any(|event| matches!(event.action.fault, Fault::Upgrade { .. }));
    for features in [&mut rounds.features, &mut rounds.settings] {
        features.retain(|feature| {
            let Some(why) = why_not(feature, is_upgraded) else { return true };
            left_out.push(format!("skipped: {}: {why}", feature.name));
            false
        });
    }
    left_out
}

/// Why a feature or setting cannot run. `is_upgraded`: each round begins with an upgrade.
fn why_not(feature: &Feature, is_upgraded: bool) -> Option<String> {
    if is_upgraded && needs_finished_upgrade(feature) {
        return Some("it needs a finished upgrade".to_owned());
    }
    let missing = feature.libraries.iter().find_map(|library| find(library.program()).err())?;
    Some(missing.to_string())
}

/// Whether a feature has links, schemas or Streams groups, which older versions lack.
fn needs_finished_upgrade(feature: &Feature) -> bool {
    if let Some(cluster) = feature.adds.get("cluster")
        && (!cluster["mirror"].is_null() || !cluster["schemas"].is_null())
    {
        return true;
    }
    let Some(workloads) = feature.adds.get("workloads").and_then(|all| all.as_mapping()) else {
        return false;
    };
    workloads.values().any(|workload| {
        !workload["new-schema"].is_null()
            || workload["client-config"][GROUP_PROTOCOL].as_str() == Some(STREAMS)
    })
}

#[derive(Debug, Default)]
struct Places {
    given: Option<PathBuf>,
    beside: Option<PathBuf>,
    path: Vec<PathBuf>,
}

impl Places {
    fn find(
        self,
        name: &str,
        variable: &str,
        is_there: impl Fn(&Path) -> bool,
    ) -> Result<PathBuf, Error> {
        let what = format!("cannot find {name}");
        if let Some(given) = self.given {
            if is_there(&given) {
                return Ok(given);
            }
            let why = format!("{variable} is {}, which is not a file", given.display());
            return Err(Error::new(Kind::Usage, what, why));
        }
        let beside = self.beside.as_deref().map_or_else(String::new, |at| at.display().to_string());
        let mut places = self.beside.into_iter().chain(self.path).map(|at| at.join(name));
        places.find(|path| is_there(path)).ok_or_else(|| {
            let why = format!("it is neither beside walrusctl ({beside}) nor in PATH");
            let next = format!("install it there, or set {variable} to its path");
            Error::new(Kind::Usage, what, why).next(next)
        })
    }
}

/// `walrusd` without the settings in this shell's variables.
pub(crate) fn without_settings(program: &std::path::Path) -> std::process::Command {
    // These are about the machine, and about tests.
    const INHERITED: [&str; 2] = ["WALRUS_DISABLE_IO_URING", "WALRUS_PLANTED"];
    let mut command = std::process::Command::new(program);
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("WALRUS_") && !INHERITED.contains(&&**name)) {
        command.env_remove(name);
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_is_stronger_than_the_own_folder_and_that_than_path() {
        let places = |given: Option<&str>| Places {
            given: given.map(PathBuf::from),
            beside: Some("/own".into()),
            path: vec!["/a".into(), "/b".into()],
        };
        let all = ["/own/walrusd", "/a/walrusd", "/x/d"];
        for (given, there, expected) in [
            (Some("/x/d"), &all[..], Ok("/x/d")),
            (None, &all, Ok("/own/walrusd")),
            (None, &all[1..], Ok("/a/walrusd")),
            (Some("/x/d"), &all[..2], Err("WALRUSD is /x/d, which is not a file")),
            (None, &[], Err("it is neither beside walrusctl (/own) nor in PATH")),
        ] {
            let is_there = |path: &Path| there.iter().any(|there| Path::new(there) == path);
            let found = places(given).find("walrusd", "WALRUSD", is_there);
            match (found, expected) {
                (Ok(found), expected) => {
                    assert_eq!(Ok(found.display().to_string().as_str()), expected);
                }
                (Err(why), expected) => assert_eq!(Err(why.why.as_str()), expected),
            }
        }
    }
}

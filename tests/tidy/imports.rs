//! Which file of a crate uses which other one, and the circles in that.
//!
//! Cargo keeps the direction between crates. Inside a crate nothing does but this test: a reader of
//! a file in a large circle has to know all of it.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};

use crate::sources::{self, File, Piece, pieces};

/// A larger circle is split, by an event, a trait or a struct that moves down.
const CIRCLE_MAX: usize = 6;

type Module = Vec<String>;
type Names = BTreeMap<(Module, String), Module>;

/// The module of a file below `src`, unless it is a program beside a library or only for tests.
fn module(path: &str) -> Option<Module> {
    let path = path.strip_suffix(".rs")?;
    let mut module: Module = path.split('/').map(ToOwned::to_owned).collect();
    if module.iter().any(|part| part == "tests" || part == "main" || part == "bin") {
        return None;
    }
    if module.last().is_some_and(|last| last == "mod" || last == "lib") {
        module.pop();
    }
    Some(module)
}

/// The code without its tests, which stand at the end of a file.
fn code(text: &str) -> Vec<Piece<'_>> {
    let end = text.find("#[cfg(test)]\nmod tests {").unwrap_or(text.len());
    let mut pieces = pieces(&text[..end]);
    pieces.retain(|piece| !matches!(piece, Piece::Comment(_) | Piece::Text(_)));
    pieces
}

/// Reads what follows a path, as `a::b`, `a::{b, c::d}` or `a::*`, and returns where it ends.
fn tree(pieces: &[Piece<'_>], mut at: usize, mut path: Module, found: &mut Vec<Module>) -> usize {
    loop {
        match pieces.get(at) {
            Some(Piece::Word(word)) => path.push((*word).to_owned()),
            Some(Piece::Sign('*')) => path.push("*".to_owned()),
            Some(Piece::Sign('{')) => {
                at += 1;
                while !matches!(pieces.get(at), None | Some(Piece::Sign('}'))) {
                    let after = tree(pieces, at, path.clone(), found);
                    let is_next = pieces.get(after) == Some(&Piece::Sign(','));
                    // A new name after `as` changes nothing here.
                    at = if is_next { after + 1 } else { after.max(at + 1) };
                }
                return at + 1;
            }
            _ => return at,
        }
        at += 1;
        if pieces.get(at) != Some(&Piece::Path) {
            found.push(path);
            return at;
        }
        at += 1;
    }
}

/// The paths that a module uses, from the root of its crate, and those that it only passes on by
/// `pub use`.
fn paths(
    module: &Module,
    pieces: &[Piece<'_>],
    all: &BTreeSet<Module>,
) -> (Vec<Module>, Vec<Module>) {
    let mut used = Vec::new();
    let mut passed_on = Vec::new();
    let mut at = 0;
    while at < pieces.len() {
        let Piece::Word(word) = pieces[at] else {
            at += 1;
            continue;
        };
        let child: Module = module.iter().cloned().chain([word.to_owned()]).collect();
        let is_start = pieces.get(at + 1) == Some(&Piece::Path)
            && !matches!(at.checked_sub(1).map(|before| pieces[before]), Some(Piece::Path));
        // `pub(in path)` says who may use an item, and uses nothing itself.
        let is_visibility =
            pieces[..at].ends_with(&[Piece::Word("pub"), Piece::Sign('('), Piece::Word("in")]);
        let from = match word {
            _ if !is_start || is_visibility => None,
            "crate" => Some(Module::new()),
            "self" => Some(module.clone()),
            "super" => Some(module[..module.len().saturating_sub(1)].to_vec()),
            _ if all.contains(&child) => Some(child),
            _ => None,
        };
        let Some(mut from) = from else {
            at += 1;
            continue;
        };
        let is_passed_on = at > 1
            && pieces[at - 1] == Piece::Word("use")
            && matches!(pieces[at - 2], Piece::Word("pub") | Piece::Sign(')'));
        at += 2;
        while pieces.get(at) == Some(&Piece::Word("super")) {
            from.pop();
            at += 2;
        }
        at = tree(pieces, at, from, if is_passed_on { &mut passed_on } else { &mut used });
    }
    (used, passed_on)
}

/// The module where something stands that a path names.
fn home(path: &[String], all: &BTreeSet<Module>, names: &Names, depth: usize) -> Module {
    let length = (0..=path.len()).rev().find(|length| all.contains(&path[..*length]));
    let (module, rest) = path.split_at(length.unwrap_or_default());
    let name = rest.first().map(|name| (module.to_vec(), name.clone()));
    match name.and_then(|name| names.get(&name)) {
        Some(elsewhere) if depth < 8 => home(elsewhere, all, names, depth + 1),
        _ => module.to_vec(),
    }
}

/// Which module uses which.
fn graph(files: &[(Module, &File)]) -> BTreeMap<Module, BTreeSet<Module>> {
    let all: BTreeSet<Module> = files.iter().map(|(module, _)| module.clone()).collect();
    let mut names = Names::new();
    let mut used = Vec::new();
    for (module, file) in files {
        let (uses, passed_on) = paths(module, &code(&file.text), &all);
        for path in passed_on {
            let name = path.last().cloned().unwrap_or_default();
            names.insert((module.clone(), name), path);
        }
        used.push((module, uses));
    }
    let homes = |module: &Module, uses: Vec<Module>| {
        let homes = uses.iter().map(|path| home(path, &all, &names, 0));
        homes.filter(|home| home != module).collect()
    };
    used.into_iter().map(|(module, uses)| (module.clone(), homes(module, uses))).collect()
}

fn reached<'a>(
    from: &'a Module,
    graph: &'a BTreeMap<Module, BTreeSet<Module>>,
) -> BTreeSet<&'a Module> {
    let mut reached = BTreeSet::new();
    let mut next = vec![from];
    while let Some(module) = next.pop() {
        next.extend(graph[module].iter().filter(|used| reached.insert(*used)));
    }
    reached
}

/// The modules of the largest circle.
fn largest_circle(graph: &BTreeMap<Module, BTreeSet<Module>>) -> Vec<String> {
    let all: BTreeMap<&Module, BTreeSet<&Module>> =
        graph.keys().map(|module| (module, reached(module, graph))).collect();
    let circle = |module: &Module| -> Vec<String> {
        let both = all[module].iter().filter(|other| all[**other].contains(module));
        both.map(|module| module.join("::")).collect()
    };
    graph.keys().map(circle).max_by_key(Vec::len).unwrap_or_default()
}

/// The same between the directories of a crate, without the files that stand beside them.
fn between_folders(
    graph: &BTreeMap<Module, BTreeSet<Module>>,
) -> BTreeMap<Module, BTreeSet<Module>> {
    let is_below = |module: &&Module| module.len() > 1;
    let folders: BTreeSet<Module> =
        graph.keys().filter(is_below).map(|module| module[..1].to_vec()).collect();
    let mut between: BTreeMap<Module, BTreeSet<Module>> =
        folders.iter().map(|folder| (folder.clone(), BTreeSet::new())).collect();
    for (module, used) in graph {
        let Some(uses) = module.get(..1).and_then(|folder| between.get_mut(folder)) else {
            continue;
        };
        let others = used.iter().filter_map(|used| used.get(..1));
        let others = others.filter(|other| module[..1] != **other && folders.contains(*other));
        uses.extend(others.map(<[String]>::to_vec));
    }
    between
}

/// The graph of each crate, by its directory.
fn graphs(files: &[File]) -> BTreeMap<&str, BTreeMap<Module, BTreeSet<Module>>> {
    let mut crates: BTreeMap<&str, Vec<(Module, &File)>> = BTreeMap::new();
    for file in files {
        let Some((name, path)) = file.path.split_once("/src/") else { continue };
        crates.entry(name).or_default().extend(module(path).map(|module| (module, file)));
    }
    crates.into_iter().map(|(name, files)| (name, graph(&files))).collect()
}

#[test]
fn the_folders_of_a_crate_use_each_other_in_one_direction() -> Result<()> {
    let mut wrong = Vec::new();
    for (name, graph) in graphs(&sources::files(".rs")?) {
        let circle = largest_circle(&between_folders(&graph));
        if !circle.is_empty() {
            wrong.push(format!("{name}: these folders use each other: {}", circle.join(", ")));
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn no_files_of_a_crate_use_each_other_in_a_large_circle() -> Result<()> {
    let mut wrong = Vec::new();
    for (name, graph) in graphs(&sources::files(".rs")?) {
        let circle = largest_circle(&graph);
        if circle.len() > CIRCLE_MAX {
            let count = circle.len();
            let files = circle.join(", ");
            wrong.push(format!("{name}: {count} files use each other: {files}"));
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

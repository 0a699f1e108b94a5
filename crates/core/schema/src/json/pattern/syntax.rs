//! Reads a pattern into a tree.
//!
//! Patterns match code points and know `\p`, as under the flag `u`, which JSON Schema recommends.
//! The lenient forms of annex B are accepted too, because many schemas were tested without that flag.
//! `\A`, `\z`, `\Z`, `\x{…}`, `\U0001F600`, `[^]a]`, `(?P<name>…)` and `(?i)` mean what they mean in
//! other languages: ECMA 262 rejects them or reads them as plain letters, and no author intends that.

use std::{collections::BTreeMap, ops::Range};

use super::{
    escapes::{bracketed, escape, literal},
    scanner::Scanner,
    sets::{Class, Member, Property, Set},
    text::{Anchor, Case, Direction},
};
use crate::fault::{Fault, require};

/// The levels of groups inside groups.
const DEPTH_MAX: usize = 50;

/// A whole pattern.
pub(super) struct Tree {
    pub(super) root: Term,
    pub(super) sets: Vec<Set>,
    /// The number of groups that capture.
    pub(super) groups: usize,
}

/// A part of a pattern. Groups are numbered from 0, so `\1` refers to the group 0.
pub(super) enum Term {
    /// One character of the set with this index.
    Set(usize),
    Anchor(Anchor),
    Sequence(Vec<Self>),
    Choice(Vec<Self>),
    Capture {
        group: usize,
        body: Box<Self>,
    },
    BackReference {
        group: usize,
        case: Case,
    },
    Look {
        look: Look,
        body: Box<Self>,
    },
    /// `groups` are those inside `body`. Each round forgets what they have captured.
    Repeat {
        count: Count,
        groups: Range<usize>,
        body: Box<Self>,
    },
}

/// A look-ahead or a look-behind.
#[derive(Debug, Clone, Copy)]
pub(super) struct Look {
    pub(super) direction: Direction,
    pub(super) is_negated: bool,
}

/// How often a term is repeated.
#[derive(Debug, Clone, Copy)]
pub(super) struct Count {
    pub(super) min: usize,
    pub(super) max: Option<usize>,
    pub(super) is_greedy: bool,
}

pub(super) fn parse(source: &str) -> Result<Tree, Fault> {
    let scanner = Scanner { rest: source };
    let mut parser = Parser {
        scanner,
        all_groups: Groups::find(scanner)?,
        groups_opened: 0,
        sets: Vec::new(),
        flags: Flags { case: Case::Exact, is_multiline: false, dot_takes_all: false },
        depth: 0,
    };
    let root = parser.choice()?;
    require!(parser.scanner.rest.is_empty(), "a ) has no (");
    Ok(Tree { root, sets: parser.sets, groups: parser.groups_opened })
}

/// The groups that capture. They are found first, because `\2` is a back-reference only if the
/// pattern has two groups, which may come later.
#[derive(Default)]
struct Groups<'a> {
    count: usize,
    by_name: BTreeMap<&'a str, usize>,
}

impl<'a> Groups<'a> {
    fn find(mut scanner: Scanner<'a>) -> Result<Self, Fault> {
        let mut groups = Self::default();
        while let Some(character) = scanner.take() {
            match character {
                '\\' => {
                    scanner.take();
                }
                '[' => {
                    bracketed(&mut scanner)?;
                }
                '(' if !scanner.skip("?") => groups.count += 1,
                '(' if scanner.skip("<") || scanner.skip("P<") => {
                    let Some(name) = scanner.group_name() else { continue };
                    let earlier = groups.by_name.insert(name, groups.count);
                    require!(earlier.is_none(), "two groups have the name {name:?}");
                    groups.count += 1;
                }
                _ => {}
            }
        }
        Ok(groups)
    }
}

/// What `(?ims:…)` switches on.
#[derive(Clone, Copy)]
struct Flags {
    case: Case,
    is_multiline: bool,
    dot_takes_all: bool,
}

struct Parser<'a> {
    scanner: Scanner<'a>,
    all_groups: Groups<'a>,
    groups_opened: usize,
    sets: Vec<Set>,
    flags: Flags,
    depth: usize,
}

impl Parser<'_> {
    fn choice(&mut self) -> Result<Term, Fault> {
        let mut alternatives = vec![self.sequence()?];
        while self.scanner.skip("|") {
            alternatives.push(self.sequence()?);
        }
        Ok(Term::Choice(alternatives))
    }

    fn sequence(&mut self) -> Result<Term, Fault> {
        let mut terms = Vec::new();
        while let Some(first) = self.scanner.peek()
            && !matches!(first, '|' | ')')
        {
            require!(self.count()?.is_none(), "a quantifier has nothing to repeat");
            self.scanner.take();
            let first_group = self.groups_opened;
            let term = self.atom(first)?;
            terms.push(match self.count()? {
                Some(count) => {
                    let groups = first_group..self.groups_opened;
                    Term::Repeat { count, groups, body: Box::new(term) }
                }
                None => term,
            });
        }
        Ok(Term::Sequence(terms))
    }

    /// Reads a quantifier, if one comes next.
    fn count(&mut self) -> Result<Option<Count>, Fault> {
        let mut ahead = self.scanner;
        let mut count = Count { min: 0, max: None, is_greedy: true };
        match ahead.take() {
            Some('*') => {}
            Some('+') => count.min = 1,
            Some('?') => count.max = Some(1),
            // A brace that does not begin a complete quantifier is an ordinary character.
            Some('{') => {
                let Some(min) = ahead.decimal() else { return Ok(None) };
                count.min = min;
                count.max = if ahead.skip(",") { ahead.decimal() } else { Some(min) };
                if !ahead.skip("}") {
                    return Ok(None);
                }
            }
            _ => return Ok(None),
        }
        require!(
            count.max.is_none_or(|max| count.min <= max),
            "a quantifier ends before it starts"
        );
        count.is_greedy = !ahead.skip("?");
        self.scanner = ahead;
        Ok(Some(count))
    }

    /// Reads the rest of the term that begins with `first`.
    fn atom(&mut self, first: char) -> Result<Term, Fault> {
        let set = match first {
            '^' if self.flags.is_multiline => return Ok(Term::Anchor(Anchor::LineStart)),
            '$' if self.flags.is_multiline => return Ok(Term::Anchor(Anchor::LineEnd)),
            '^' => return Ok(Term::Anchor(Anchor::Start)),
            '$' => return Ok(Term::Anchor(Anchor::End)),
            '(' => return self.group(),
            '\\' => match self.anchor_or_back_reference()? {
                Some(term) => return Ok(term),
                None => Set::of(escape(&mut self.scanner, |letter| letter.is_ascii_alphabetic())?),
            },
            '[' => bracketed(&mut self.scanner)?,
            '.' if self.flags.dot_takes_all => Set::everything(),
            '.' => Set::of(Member::Class(Class { property: Property::LineEnd, is_negated: true })),
            other => Set::of(literal(other)),
        };
        Ok(self.add_set(set))
    }

    fn add_set(&mut self, mut set: Set) -> Term {
        if self.flags.case == Case::Ignored {
            set.ignore_case();
        }
        set.finish();
        self.sets.push(set);
        Term::Set(self.sets.len() - 1)
    }

    /// Reads an escape after its backslash, unless it stands for characters.
    fn anchor_or_back_reference(&mut self) -> Result<Option<Term>, Fault> {
        let mut ahead = self.scanner;
        let case = self.flags.case;
        let term = match ahead.take() {
            Some('b') => Term::Anchor(Anchor::WordEdge),
            Some('B') => Term::Anchor(Anchor::NoWordEdge),
            Some('A') => Term::Anchor(Anchor::Start),
            Some('z' | 'Z') => Term::Anchor(Anchor::End),
            Some('k') if !self.all_groups.by_name.is_empty() => {
                let name = if ahead.skip("<") { ahead.group_name() } else { None };
                let group = name.and_then(|name| self.all_groups.by_name.get(name));
                let group = *group.ok_or_else(|| Fault::new("\\k does not name a group"))?;
                Term::BackReference { group, case }
            }
            Some('1'..='9') => {
                ahead = self.scanner;
                match ahead.decimal() {
                    Some(number) if number <= self.all_groups.count => {
                        Term::BackReference { group: number - 1, case }
                    }
                    _ => return Ok(None),
                }
            }
            _ => return Ok(None),
        };
        self.scanner = ahead;
        Ok(Some(term))
    }

    /// Reads a group, after its `(`.
    fn group(&mut self) -> Result<Term, Fault> {
        if !self.scanner.skip("?") {
            return self.capture();
        }
        for (opening, direction, is_negated) in [
            ("=", Direction::Forward, false),
            ("!", Direction::Forward, true),
            ("<=", Direction::Backward, false),
            ("<!", Direction::Backward, true),
        ] {
            if self.scanner.skip(opening) {
                let body = Box::new(self.body(self.flags)?);
                return Ok(Term::Look { look: Look { direction, is_negated }, body });
            }
        }
        if self.scanner.skip("<") || self.scanner.skip("P<") {
            require!(self.scanner.group_name().is_some(), "the name of a group is invalid");
            return self.capture();
        }
        let flags = self.changed_flags();
        if self.scanner.skip(")") {
            // These flags hold until the enclosing group ends.
            self.flags = flags;
            return Ok(Term::Sequence(Vec::new()));
        }
        require!(self.scanner.skip(":"), "ECMA 262 has no such kind of group");
        self.body(flags)
    }

    fn capture(&mut self) -> Result<Term, Fault> {
        let group = self.groups_opened;
        self.groups_opened += 1;
        Ok(Term::Capture { group, body: Box::new(self.body(self.flags)?) })
    }

    /// Reads the `i-s` of `(?i-s:…)`.
    fn changed_flags(&mut self) -> Flags {
        let mut flags = self.flags;
        let mut is_on = true;
        for letter in self.scanner.take_while(|letter| "ims-".contains(letter)).chars() {
            match letter {
                'i' => flags.case = if is_on { Case::Ignored } else { Case::Exact },
                'm' => flags.is_multiline = is_on,
                's' => flags.dot_takes_all = is_on,
                _ => is_on = false,
            }
        }
        flags
    }

    /// Reads the inside of a group with `flags`, and its `)`.
    fn body(&mut self, flags: Flags) -> Result<Term, Fault> {
        require!(self.depth < DEPTH_MAX, "it has more than {DEPTH_MAX} nested groups");
        let outer_flags = self.flags;
        self.flags = flags;
        self.depth += 1;
        let body = self.choice()?;
        self.depth -= 1;
        self.flags = outer_flags;
        require!(self.scanner.skip(")"), "a ( is not closed");
        Ok(body)
    }
}

//! Sets of characters. The tables of Unicode are those that `url` brings into the program already.

use std::ops::RangeInclusive;

use icu_properties::{
    CodePointMapData, CodePointSetData, CodePointSetDataBorrowed, PropertyParser,
    props::{GeneralCategory, GeneralCategoryGroup, Script},
    script::ScriptWithExtensions,
};

/// The characters that one position of a pattern accepts.
#[derive(Debug, Default)]
pub(super) struct Set {
    /// These are code points, because a pattern can name surrogates. After [`Self::finish`] they are
    /// sorted and do not overlap.
    ranges: Vec<RangeInclusive<u32>>,
    classes: Vec<Class>,
    pub(super) is_negated: bool,
    ignores_case: bool,
}

/// What an escape or a character adds to a set.
#[derive(Debug, Clone, Copy)]
pub(super) enum Member {
    CodePoint(u32),
    Class(Class),
}

/// A class with a name, such as `\d` or `\P{Letter}`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Class {
    pub(super) property: Property,
    pub(super) is_negated: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Property {
    Any,
    Ascii,
    Digit,
    Word,
    Space,
    LineEnd,
    Category(GeneralCategoryGroup),
    Script(Script),
    ScriptExtension(Script),
    Binary(CodePointSetDataBorrowed<'static>),
}

impl Set {
    pub(super) fn of(member: Member) -> Self {
        let mut set = Self::default();
        set.add(member);
        set
    }

    pub(super) fn everything() -> Self {
        Self { is_negated: true, ..Self::default() }
    }

    pub(super) fn add(&mut self, member: Member) {
        match member {
            Member::CodePoint(point) => self.add_range(point..=point),
            Member::Class(class) => self.classes.push(class),
        }
    }

    pub(super) fn add_range(&mut self, range: RangeInclusive<u32>) {
        self.ranges.push(range);
    }

    pub(super) fn ignore_case(&mut self) {
        self.ignores_case = true;
    }

    /// Prepares the set for searches, after its last member was added.
    pub(super) fn finish(&mut self) {
        self.ranges.sort_by_key(|range| *range.start());
        self.ranges.dedup_by(|later, earlier| {
            let overlaps = later.start() <= earlier.end();
            if overlaps {
                *earlier = *earlier.start()..=*earlier.end().max(later.end());
            }
            overlaps
        });
        self.ranges.shrink_to_fit();
        self.classes.shrink_to_fit();
    }

    /// The number of searches that [`Self::contains`] makes for one character.
    pub(super) fn cost(&self) -> usize {
        self.classes.len() + usize::from(!self.ranges.is_empty())
    }

    pub(super) fn contains(&self, character: char) -> bool {
        let is_member = self.lists(character)
            || (self.ignores_case && cases(character).any(|other| self.lists(other)));
        is_member != self.is_negated
    }

    fn lists(&self, character: char) -> bool {
        let point = u32::from(character);
        let candidate = self.ranges.partition_point(|range| *range.end() < point);
        self.ranges.get(candidate).is_some_and(|range| range.contains(&point))
            || self.classes.iter().any(|class| class.property.holds(character) != class.is_negated)
    }
}

impl Property {
    /// The property that `\p{name}` stands for.
    pub(super) fn named(name: &str) -> Option<Self> {
        let category = |name| PropertyParser::<GeneralCategoryGroup>::new().get_strict(name);
        let script = |name| PropertyParser::<Script>::new().get_strict(name);
        match name.split_once('=') {
            Some(("General_Category" | "gc", value)) => category(value).map(Self::Category),
            Some(("Script" | "sc", value)) => script(value).map(Self::Script),
            Some(("Script_Extensions" | "scx", value)) => script(value).map(Self::ScriptExtension),
            Some(_) => None,
            None if name == "Any" => Some(Self::Any),
            None if name == "ASCII" => Some(Self::Ascii),
            None if name == "Assigned" => {
                Some(Self::Category(GeneralCategoryGroup::Unassigned.complement()))
            }
            None => match category(name) {
                Some(group) => Some(Self::Category(group)),
                None => CodePointSetData::new_for_ecma262(name.as_bytes()).map(Self::Binary),
            },
        }
    }

    pub(super) fn holds(self, character: char) -> bool {
        match self {
            Self::Any => true,
            Self::Ascii => character.is_ascii(),
            Self::Digit => character.is_ascii_digit(),
            Self::Word => character.is_ascii_alphanumeric() || character == '_',
            // ECMA 262 differs from Unicode in these two characters.
            Self::Space => {
                character == '\u{feff}' || (character.is_whitespace() && character != '\u{85}')
            }
            Self::LineEnd => matches!(character, '\n' | '\r' | '\u{2028}' | '\u{2029}'),
            Self::Category(group) => {
                group.contains(CodePointMapData::<GeneralCategory>::new().get(character))
            }
            Self::Script(script) => CodePointMapData::<Script>::new().get(character) == script,
            Self::ScriptExtension(script) => {
                ScriptWithExtensions::new().has_script(character, script)
            }
            Self::Binary(set) => set.contains(character),
        }
    }
}

/// The lower and the upper case of `character`, where they are single characters.
pub(super) fn cases(character: char) -> impl Iterator<Item = char> {
    let lower = Some(character.to_lowercase()).filter(|lower| lower.len() == 1);
    let upper = Some(character.to_uppercase()).filter(|upper| upper.len() == 1);
    lower.into_iter().flatten().chain(upper.into_iter().flatten())
}

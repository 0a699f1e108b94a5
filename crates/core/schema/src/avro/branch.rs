//! Decides whether the value of a union is shown with the name of its branch.
//!
//! A value is bare unless the encoder would write it as another branch, or take its key for a name.
//! The encoder itself is asked, so that the two cannot disagree.

use super::{
    encode::{Choice, choice_for},
    logical::Logical,
    model::{Kind, Schema, Type, TypeIndex},
};
use crate::{
    budget::Budget,
    fault::{Fault, require},
    ordered::{self, Mapping, Ordered},
};

/// A value of a union that was just decoded.
#[derive(Clone, Copy)]
pub(super) struct Decoded<'a> {
    pub schema: &'a Schema,
    pub branches: &'a [TypeIndex],
    pub branch: TypeIndex,
    /// The bare value.
    pub json: &'a [u8],
}

impl Decoded<'_> {
    /// `trials` pays for the encoding. When it is spent, each value that may need a name gets one.
    pub(super) fn needs_name(self, trials: &Budget) -> Result<bool, Fault> {
        if !self.has_rival() && !self.resembles_named_branch() {
            return Ok(false);
        }
        if trials.scan(self.json.len()).is_err() {
            return Ok(true);
        }
        // A map with a repeated key is rejected by the encoder in either form.
        let Ok(bare) = ordered::parse(&String::from_utf8_lossy(self.json)) else {
            return Ok(false);
        };
        let is_misread = |value: &Ordered, is_named: bool| {
            let meant = Choice { branch: self.branch, is_named };
            choice_for(self.schema, self.branches, value, trials)
                .is_some_and(|choice| choice != meant)
        };
        if !is_misread(&bare, false) {
            let is_undecided = trials.spend(0).is_err();
            return Ok(is_undecided);
        }
        // If a value does not fit its own branch, a map may take the name for one of its keys.
        let name = &self.schema.types[self.branch].name;
        require!(
            !is_misread(&Mapping::from([(name.clone(), bare)]).into(), true),
            "the value is not a valid {name}, and as JSON it would mean another branch of its union"
        );
        Ok(true)
    }

    /// Whether another branch takes the same kind of JSON. That is rare, and quick to rule out.
    fn has_rival(self) -> bool {
        let Some(first_byte) = self.json.first() else { return false };
        let mut others = self.branches.iter().filter(|other| **other != self.branch);
        others.any(|other| may_begin_with(&self.schema.types[*other], *first_byte))
    }

    /// Whether the value is a record or a map whose first key may be the name of a branch.
    fn resembles_named_branch(self) -> bool {
        let Some(rest) = self.json.strip_prefix(b"{\"") else { return false };
        let key = rest.split(|byte| *byte == b'"').next().unwrap_or_default();
        let is_escaped = key.contains(&b'\\');
        is_escaped
            || self.branches.iter().any(|branch| self.schema.types[*branch].name.as_bytes() == key)
    }
}

/// Whether the encoder takes some JSON with this first byte for `branch`.
fn may_begin_with(branch: &Type, first_byte: u8) -> bool {
    let is_string = first_byte == b'"';
    let is_number = first_byte == b'-' || first_byte.is_ascii_digit();
    match (&branch.kind, branch.logical) {
        (Kind::Float | Kind::Double, _)
        | (Kind::Int | Kind::Long, Some(Logical::Temporal(_)))
        | (Kind::Bytes | Kind::Fixed(_), Some(Logical::Decimal(_))) => is_number || is_string,
        (Kind::Int | Kind::Long, _) => is_number,
        (Kind::Bytes | Kind::Fixed(_) | Kind::String | Kind::Enum(_), _) => is_string,
        (Kind::Record(_) | Kind::Map(_), _) => first_byte == b'{',
        // A union has each of these at most once, and no other type takes their JSON.
        (Kind::Null | Kind::Boolean | Kind::Array(_) | Kind::Union(_), _) => false,
    }
}

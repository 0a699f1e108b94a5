//! The guard: checks the bytes of a request before the decoder reads them.
//!
//! kafka-protocol's decoder trusts the counts in a request. Five bytes of Metadata make it allocate
//! 309 GB, and the process aborts. So every length, count, varint and tagged field is checked
//! against the available bytes, and the memory that a request can need is limited: at most
//! [`REQUEST_ELEMENTS_MAX`] strings and structs in arrays, and at most [`UNKNOWN_TAGS_MAX`] unknown
//! tagged fields. For a request that passes, the decoder allocates less than [`AMPLIFICATION_MAX`]
//! times the size of the body, plus [`ALLOCATION_FLOOR`].
//!
//! The guard is stricter than Kafka in three points, on which no client depends: tags must be in
//! ascending order, a tagged field must have exactly its declared size, and a varint of five bytes
//! must fit into 32 bits. Like Kafka, it ignores bytes after the body.
//!
//! The few responses that Walrus decodes itself are checked in the same way ([`check_response`]).
//!
//! The guard decodes and copies nothing. `table.rs` has the shapes of the requests;
//! `shapes/generate.py` generates it from Kafka's message definitions. Where to read next:
//! `request.rs`.

mod absent;
mod observed;
mod responses;
mod shape;
mod table;

use walrus_types::limits::{REQUEST_ELEMENTS_MAX, RESPONSE_ELEMENTS_MAX, UNKNOWN_TAGS_MAX};

use shape::{Field, Kind, Shape};

/// The decoder allocates less than this many times the size of a body that passed. An empty string
/// has one byte there and 32 in memory, an empty topic of Metadata 2 and 72. The greatest ratio
/// that was measured for any request is 40.
pub const AMPLIFICATION_MAX: usize = 48;
/// What the decoder may allocate in addition: for unknown tagged fields, each of which may need a
/// tree node, and for an error with its text.
pub const ALLOCATION_FLOOR: usize = UNKNOWN_TAGS_MAX * 512 + (16 << 10);

/// Why a body was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {flaw}")]
pub struct GuardError {
    /// The field at which the problem was found.
    pub field: &'static str,
    pub flaw: Flaw,
}

/// What is wrong with a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Flaw {
    /// It declares more bytes or elements than the frame can have.
    #[error("{needed} bytes or elements are declared, but only {there} bytes are left")]
    Short {
        needed: usize,
        /// The remaining bytes of the frame.
        there: usize,
    },
    /// The length is less than -1.
    #[error("its length is {0}")]
    Negative(i32),
    /// The version does not allow null.
    #[error("null is not allowed")]
    Null,
    /// A varint has more than 32 bits.
    #[error("its length is a varint of more than 32 bits")]
    Varint,
    /// Tags are not in ascending order, so one may occur twice.
    #[error("tag {0} is not greater than the one before it")]
    TagOrder(u32),
    /// A tagged field has another size than it declares.
    #[error("a tagged field declares {said} bytes, but has {used}")]
    TagSize {
        /// The declared size.
        said: u32,
        /// The size of the value.
        used: usize,
    },
    /// The message has too many elements.
    #[error("the message has more than {0} elements")]
    Elements(usize),
    /// The request has too many unknown tagged fields.
    #[error("the request has more than {UNKNOWN_TAGS_MAX} unknown tagged fields")]
    Tags,
}

/// Whether this API and version has compact lengths and header version 2; `None` if the API has no
/// shape.
#[must_use]
pub fn is_flexible(key: i16, version: i16) -> Option<bool> {
    shape_of(key).map(|shape| version >= shape.flexible)
}

/// Whether there is a shape for this API and version.
#[must_use]
pub fn knows(key: i16, version: i16) -> bool {
    shape_of(key).is_some_and(|shape| shape.versions.holds(version))
}

/// Checks `body`, a request without its header, and returns the size of the request. `None` if
/// there is no shape for `key`.
///
/// Does not check whether the version is supported: `versions.rs` does that.
///
/// # Errors
/// [`GuardError`], for the first problem.
#[must_use]
pub fn check(key: i16, version: i16, body: &[u8]) -> Option<Result<usize, GuardError>> {
    let shape = shape_of(key)?;
    Some(walk(shape, version, body, REQUEST_ELEMENTS_MAX))
}

/// Checks `body`, a response without its header. `None` for a response that Walrus does not decode.
///
/// # Errors
/// [`GuardError`], for the first problem.
#[must_use]
pub fn check_response(key: i16, version: i16, body: &[u8]) -> Option<Result<usize, GuardError>> {
    let shape =
        responses::RESPONSES.iter().chain(observed::OBSERVED).find(|shape| shape.key == key)?;
    Some(walk(shape, version, body, RESPONSE_ELEMENTS_MAX))
}

fn walk(
    shape: &'static Shape,
    version: i16,
    body: &[u8],
    elements_max: usize,
) -> Result<usize, GuardError> {
    let flexible = version >= shape.flexible;
    let mut walker =
        Walker { rest: body, version, flexible, elements: 0, elements_max, unknown_tags: 0 };
    walker.fields(shape.name, shape.fields).map(|()| body.len() - walker.rest.len())
}

/// Checks the tagged fields of a header, and returns their size. None of them is known.
///
/// # Errors
/// [`GuardError`], if they do not fit into `bytes`.
pub fn header_tags(bytes: &[u8]) -> Result<usize, GuardError> {
    let rest = bytes;
    let version = 2;
    let flexible = true;
    let mut walker =
        Walker { rest, version, flexible, elements: 0, elements_max: 0, unknown_tags: 0 };
    walker.tags("Header", &[])?;
    Ok(bytes.len() - walker.rest.len())
}

fn shape_of(key: i16) -> Option<&'static Shape> {
    // Sorted by key. The first and most frequent keys have no gaps.
    let guess = usize::try_from(key).ok().and_then(|at| table::SHAPES.get(at));
    match guess.filter(|shape| shape.key == key) {
        Some(shape) => Some(shape),
        None => match table::SHAPES.binary_search_by_key(&key, |shape| shape.key) {
            Ok(at) => table::SHAPES.get(at),
            Err(_) => absent::ABSENT.iter().find(|shape| shape.key == key),
        },
    }
}

/// A position in a body. The depth of the recursion depends on the shapes, not on the bytes.
struct Walker<'a> {
    rest: &'a [u8],
    version: i16,
    flexible: bool,
    /// Strings, bytes and structs in arrays so far. The decoder needs more memory for each than it
    /// has bytes.
    elements: usize,
    elements_max: usize,
    unknown_tags: usize,
}

impl<'a> Walker<'a> {
    /// Checks the fields of a struct, then its tagged fields.
    fn fields(&mut self, name: &'static str, fields: &'static [Field]) -> Result<(), GuardError> {
        for field in fields {
            let Field(_, versions, _, tag, _) = field;
            if tag.is_none() && versions.holds(self.version) {
                self.field(field)?;
            }
        }
        if self.flexible { self.tags(name, fields) } else { Ok(()) }
    }

    fn field(&mut self, field: &'static Field) -> Result<(), GuardError> {
        let Field(name, _, null, _, kind) = field;
        self.value(name, kind, null.holds(self.version))
    }

    fn value(
        &mut self,
        name: &'static str,
        kind: &'static Kind,
        may_be_null: bool,
    ) -> Result<(), GuardError> {
        match kind {
            Kind::Fixed(bytes) => self.skip(name, usize::from(*bytes)),
            Kind::String if !self.flexible => {
                let [high, low] = self.take(name)?;
                self.counted(name, i32::from(i16::from_be_bytes([high, low])), may_be_null)
            }
            Kind::Bytes if !self.flexible => {
                let length = i32::from_be_bytes(self.take(name)?);
                self.counted(name, length, may_be_null)
            }
            Kind::String | Kind::Bytes => match self.varint(name)?.checked_sub(1) {
                Some(bytes) => self.skip(name, wide(bytes)),
                None => null(name, may_be_null),
            },
            Kind::Array(of) => self.array(name, of, may_be_null),
            Kind::Struct(fields) if may_be_null => {
                // A byte precedes a nullable struct: -1 for null, 1 for a value.
                match i8::from_be_bytes(self.take(name)?) {
                    -1 => Ok(()),
                    1 => self.fields(name, fields),
                    other => Err(GuardError { field: name, flaw: Flaw::Negative(other.into()) }),
                }
            }
            Kind::Struct(fields) => self.fields(name, fields),
        }
    }

    fn array(
        &mut self,
        name: &'static str,
        of: &'static Kind,
        may_be_null: bool,
    ) -> Result<(), GuardError> {
        let count = if self.flexible {
            self.varint(name)?.checked_sub(1)
        } else {
            match i32::from_be_bytes(self.take(name)?) {
                -1 => None,
                count => Some(u32::try_from(count).map_err(|_negative| GuardError {
                    field: name,
                    flaw: Flaw::Negative(count),
                })?),
            }
        };
        let Some(count) = count else {
            return null(name, may_be_null);
        };
        if let Kind::Fixed(bytes) = of {
            return self.skip(name, wide(count).saturating_mul(usize::from(*bytes)));
        }
        // No element takes less than a byte, and the walk below holds each against its bytes;
        // this only keeps a hostile count from being walked towards.
        let count = wide(count);
        let there = self.rest.len();
        if count > there {
            return Err(GuardError { field: name, flaw: Flaw::Short { needed: count, there } });
        }
        self.elements = self.elements.saturating_add(count);
        if self.elements > self.elements_max {
            return Err(GuardError { field: name, flaw: Flaw::Elements(self.elements_max) });
        }
        for _ in 0..count {
            self.value(name, of, false)?;
        }
        Ok(())
    }

    /// The tagged fields at the end of every struct of a flexible version.
    fn tags(&mut self, name: &'static str, fields: &'static [Field]) -> Result<(), GuardError> {
        let count = self.varint(name)?;
        let mut last = None;
        for _ in 0..count {
            let tag = self.varint(name)?;
            if last.is_some_and(|last| tag <= last) {
                return Err(GuardError { field: name, flaw: Flaw::TagOrder(tag) });
            }
            last = Some(tag);
            let said = self.varint(name)?;
            let known = fields.iter().find(|field| field.3 == Some(tag));
            match known.filter(|field| field.1.holds(self.version)) {
                Some(field) => {
                    let before = self.rest.len();
                    self.field(field)?;
                    let used = before - self.rest.len();
                    if used != wide(said) {
                        return Err(GuardError {
                            field: field.0,
                            flaw: Flaw::TagSize { said, used },
                        });
                    }
                }
                None => {
                    self.unknown_tags += 1;
                    if self.unknown_tags > UNKNOWN_TAGS_MAX {
                        return Err(GuardError { field: name, flaw: Flaw::Tags });
                    }
                    self.skip(name, wide(said))?;
                }
            }
        }
        Ok(())
    }

    /// So many bytes after a signed length.
    fn counted(
        &mut self,
        name: &'static str,
        length: i32,
        may_be_null: bool,
    ) -> Result<(), GuardError> {
        match u32::try_from(length) {
            Ok(bytes) => self.skip(name, wide(bytes)),
            Err(_negative) if length == -1 => null(name, may_be_null),
            Err(_negative) => Err(GuardError { field: name, flaw: Flaw::Negative(length) }),
        }
    }

    fn varint(&mut self, name: &'static str) -> Result<u32, GuardError> {
        let mut value = 0_u32;
        for shift in [0, 7, 14, 21] {
            let [byte] = self.take(name)?;
            value |= u32::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        let [byte] = self.take(name)?;
        if byte > 0x0f {
            return Err(GuardError { field: name, flaw: Flaw::Varint });
        }
        Ok(value | u32::from(byte) << 28)
    }

    fn take<const N: usize>(&mut self, name: &'static str) -> Result<[u8; N], GuardError> {
        let there = self.rest.len();
        let Some((bytes, rest)) = self.rest.split_first_chunk() else {
            let flaw = Flaw::Short { needed: N, there };
            return Err(GuardError { field: name, flaw });
        };
        self.rest = rest;
        Ok(*bytes)
    }

    fn skip(&mut self, name: &'static str, bytes: usize) -> Result<(), GuardError> {
        let there = self.rest.len();
        let Some(rest) = self.rest.get(bytes..) else {
            return Err(GuardError { field: name, flaw: Flaw::Short { needed: bytes, there } });
        };
        self.rest = rest;
        Ok(())
    }
}

fn null(name: &'static str, may_be_null: bool) -> Result<(), GuardError> {
    if may_be_null { Ok(()) } else { Err(GuardError { field: name, flaw: Flaw::Null }) }
}

fn wide(length: u32) -> usize {
    usize::try_from(length).expect("an address has 32 bits or more")
}

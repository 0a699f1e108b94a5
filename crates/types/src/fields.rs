//! Decodes and encodes Kafka's primitive types, for the records of the internal topics.

/// Why a record cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The key or value ends within a field, or a length is invalid.
    #[error("the {0} is cut off or has an invalid length")]
    Cut(&'static str),
    /// A string is not UTF-8.
    #[error("a string in the {0} is not UTF-8")]
    Text(&'static str),
    /// A later version of Kafka wrote the value.
    #[error("version {0} of the value is not supported")]
    Version(i16),
}

/// Reads the fields of a key or a value in their order.
#[derive(Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    /// `key` or `value`, for errors.
    what: &'static str,
    /// Whether lengths are varints and structs have tagged fields (KIP-482).
    flexible: bool,
}

impl<'a> Reader<'a> {
    pub const fn new(bytes: &'a [u8], what: &'static str) -> Self {
        Self { rest: bytes, what, flexible: false }
    }

    /// The bytes that are not read yet.
    pub const fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// From now on lengths are varints.
    pub const fn set_flexible(&mut self) {
        self.flexible = true;
    }

    /// The error for a field that is missing or impossible.
    pub const fn cut(&self) -> DecodeError {
        DecodeError::Cut(self.what)
    }

    pub fn fixed<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (taken, rest) = self.rest.split_first_chunk::<N>().ok_or(self.cut())?;
        self.rest = rest;
        Ok(*taken)
    }

    pub fn i16(&mut self) -> Result<i16, DecodeError> {
        self.fixed().map(i16::from_be_bytes)
    }

    pub fn i32(&mut self) -> Result<i32, DecodeError> {
        self.fixed().map(i32::from_be_bytes)
    }

    pub fn i64(&mut self) -> Result<i64, DecodeError> {
        self.fixed().map(i64::from_be_bytes)
    }

    /// An unsigned varint of at most 32 bits.
    fn varint(&mut self) -> Result<u32, DecodeError> {
        let mut value = 0_u32;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.fixed()?;
            let bits = u32::from(byte & 0x7f);
            if shift == 28 && bits > 0xf {
                break;
            }
            value |= bits << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(self.cut())
    }

    /// A length; `None` is null. A `wide` length has 32 bits if it is not a varint.
    fn length(&mut self, wide: bool) -> Result<Option<usize>, DecodeError> {
        let length = if self.flexible {
            i64::from(self.varint()?) - 1
        } else if wide {
            i64::from(self.i32()?)
        } else {
            i64::from(self.i16()?)
        };
        match length {
            -1 => Ok(None),
            length => usize::try_from(length).map(Some).map_err(|_negative| self.cut()),
        }
    }

    fn slice(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let (taken, rest) = self.rest.split_at_checked(length).ok_or(self.cut())?;
        self.rest = rest;
        Ok(taken)
    }

    /// A string or null. Refuses a varint length that does not fit the i16 of the versions that we
    /// write.
    pub fn nullable_text(&mut self) -> Result<Option<String>, DecodeError> {
        let Some(length) = self.length(false)? else { return Ok(None) };
        if i16::try_from(length).is_err() {
            return Err(self.cut());
        }
        let text = str::from_utf8(self.slice(length)?);
        let text = text.map_err(|_damaged| DecodeError::Text(self.what))?;
        Ok(Some(text.to_owned()))
    }

    pub fn text(&mut self) -> Result<String, DecodeError> {
        self.nullable_text()?.ok_or(self.cut())
    }

    pub fn blob(&mut self) -> Result<&'a [u8], DecodeError> {
        let length = self.length(true)?.ok_or(self.cut())?;
        self.slice(length)
    }

    /// The length of an array. Each element has at least one byte, so a greater length is refused.
    pub fn count(&mut self) -> Result<usize, DecodeError> {
        let count = self.length(true)?.ok_or(self.cut())?;
        if count > self.rest.len() { Err(self.cut()) } else { Ok(count) }
    }

    /// An array; null counts as empty.
    pub fn array<T>(
        &mut self,
        element: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        self.nullable_array(element).map(Option::unwrap_or_default)
    }

    pub fn nullable_array<T>(
        &mut self,
        mut element: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        let Some(count) = self.length(true)? else { return Ok(None) };
        if count > self.rest.len() {
            return Err(self.cut());
        }
        (0..count).map(|_| element(self)).collect::<Result<_, _>>().map(Some)
    }

    /// Skips the tagged fields of a struct, if the version has them.
    pub fn tags(&mut self) -> Result<(), DecodeError> {
        self.each_tag(|_, _| Ok(()))
    }

    /// Calls `each` with the number and the bytes of every tagged field of a struct.
    pub fn each_tag(
        &mut self,
        mut each: impl FnMut(u32, Self) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        if !self.flexible {
            return Ok(());
        }
        for _ in 0..self.varint()? {
            let tag = self.varint()?;
            let length = self.varint()?;
            let length = usize::try_from(length).map_err(|_too_long| self.cut())?;
            each(tag, Self { rest: self.slice(length)?, what: self.what, flexible: true })?;
        }
        Ok(())
    }
}

/// Appends a string with its i16 length.
///
/// # Panics
/// If it is too long for an i16. Strings are limited when requests and records are decoded.
pub fn put_text(out: &mut Vec<u8>, text: &str) {
    let length = i16::try_from(text.len()).expect("names and metadata are bounded on their way in");
    out.extend_from_slice(&length.to_be_bytes());
    out.extend_from_slice(text.as_bytes());
}

/// Appends a string, or -1 for null.
pub fn put_nullable_text(out: &mut Vec<u8>, text: Option<&str>) {
    match text {
        Some(text) => put_text(out, text),
        None => out.extend_from_slice(&(-1_i16).to_be_bytes()),
    }
}

/// Appends bytes with their i32 length.
///
/// # Panics
/// If there are 2 GiB or more.
pub fn put_blob(out: &mut Vec<u8>, blob: &[u8]) {
    let length = i32::try_from(blob.len()).expect("what a member brings is bounded");
    out.extend_from_slice(&length.to_be_bytes());
    out.extend_from_slice(blob);
}

/// Writes the fields of a value in a flexible version (KIP-482).
#[derive(Debug, Default)]
pub struct Writer(pub Vec<u8>);

impl Writer {
    /// Appends a number that is given in its big-endian bytes, or other bytes of a fixed length.
    pub fn fixed<const N: usize>(&mut self, bytes: [u8; N]) {
        self.0.extend_from_slice(&bytes);
    }

    pub fn varint(&mut self, mut value: usize) {
        while value >= 0x80 {
            self.0.push(u8::try_from(value & 0x7f).expect("seven bits") | 0x80);
            value >>= 7;
        }
        self.0.push(u8::try_from(value).expect("seven bits"));
    }

    pub fn blob(&mut self, bytes: &[u8]) {
        self.varint(bytes.len() + 1);
        self.0.extend_from_slice(bytes);
    }

    pub fn text(&mut self, text: &str) {
        self.blob(text.as_bytes());
    }

    pub fn nullable_text(&mut self, text: Option<&str>) {
        match text {
            Some(text) => self.text(text),
            None => self.varint(0),
        }
    }

    pub fn array<I: IntoIterator<IntoIter: ExactSizeIterator>>(
        &mut self,
        elements: I,
        mut element: impl FnMut(&mut Self, I::Item),
    ) {
        let elements = elements.into_iter();
        self.varint(elements.len() + 1);
        elements.for_each(|value| element(self, value));
    }

    /// Ends a struct with its tagged fields, which are in the order of their numbers.
    pub fn tags(&mut self, tags: &[(u8, Vec<u8>)]) {
        self.varint(tags.len());
        for (tag, bytes) in tags {
            self.varint(usize::from(*tag));
            self.varint(bytes.len());
            self.0.extend_from_slice(bytes);
        }
    }
}

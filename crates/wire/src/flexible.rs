//! Declares messages with Walrus's own types. All their versions are flexible (KIP-482).

use bytes::{Bytes, BytesMut};
use walrus_types::{
    Offset, TopicId,
    fields::{DecodeError, Reader, Writer},
};

/// A value in a message.
pub trait Field: Sized {
    /// Whether a byte of its own says if it is null, where others use their length.
    const IS_STRUCT: bool = false;
    fn read(from: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError>;
    fn write(&self, out: &mut Pieces, version: i16);
}

/// An encoded message. Records stay in their own buffers.
#[derive(Debug, Default)]
pub struct Pieces {
    done: Vec<Bytes>,
    pub(crate) last: Writer,
}

/// Whole batches.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batches(pub Vec<Bytes>);

pub(crate) fn pieces(message: &impl Field, version: i16) -> Vec<Bytes> {
    let mut out = Pieces::default();
    message.write(&mut out, version);
    out.done.push(out.last.0.into());
    out.done
}

/// The frame of a response, without a copy of its records. `None` if it has 2 GiB or more.
pub fn frames(correlation_id: i32, version: i16, response: &impl Field) -> Option<Vec<Bytes>> {
    let mut all = pieces(response, version);
    let header = [&correlation_id.to_be_bytes()[..], &[0]].concat();
    let length = i32::try_from(header.len() + all.iter().map(Bytes::len).sum::<usize>()).ok()?;
    all.insert(0, length.to_be_bytes().iter().chain(&header).collect::<BytesMut>().freeze());
    Some(all)
}

macro_rules! fixed {
    ($($type:ty: $read:expr, $write:expr;)+) => {$(
        impl Field for $type {
            fn read(from: &mut Reader<'_>, _: i16) -> Result<Self, DecodeError> {
                from.fixed().map($read)
            }
            fn write(&self, out: &mut Pieces, _: i16) {
                out.last.fixed(($write)(*self));
            }
        }
    )+};
}

fixed! {
    bool: |[byte]| byte != 0, |flag| [u8::from(flag)];
    i8: Self::from_be_bytes, Self::to_be_bytes;
    i16: Self::from_be_bytes, Self::to_be_bytes;
    u16: Self::from_be_bytes, Self::to_be_bytes;
    i32: Self::from_be_bytes, Self::to_be_bytes;
    i64: Self::from_be_bytes, Self::to_be_bytes;
    Offset: |bytes| Self(i64::from_be_bytes(bytes)), |offset: Self| offset.0.to_be_bytes();
    TopicId: Self::from_bytes, |id: Self| id.0.into_bytes();
}

impl Field for String {
    fn read(from: &mut Reader<'_>, _: i16) -> Result<Self, DecodeError> {
        from.text()
    }
    fn write(&self, out: &mut Pieces, _: i16) {
        out.last.text(self);
    }
}

impl Field for Batches {
    fn read(from: &mut Reader<'_>, _: i16) -> Result<Self, DecodeError> {
        Ok(Self(vec![Bytes::copy_from_slice(from.blob()?)]))
    }
    fn write(&self, out: &mut Pieces, _: i16) {
        out.last.varint(self.0.iter().map(Bytes::len).sum::<usize>() + 1);
        if !self.0.is_empty() {
            out.done.push(std::mem::take(&mut out.last.0).into());
            out.done.extend_from_slice(&self.0);
        }
    }
}

impl<T: Field> Field for Vec<T> {
    /// The guard has found that all elements are there.
    fn read(from: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let count = from.count()?;
        let mut all = Self::with_capacity(count);
        for _ in 0..count {
            all.push(T::read(from, version)?);
        }
        Ok(all)
    }
    fn write(&self, out: &mut Pieces, version: i16) {
        out.last.varint(self.len() + 1);
        for element in self {
            element.write(out, version);
        }
    }
}

impl<T: Field> Field for Option<T> {
    fn read(from: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
        let has_mark = T::IS_STRUCT || from.rest().first() == Some(&0);
        if has_mark && i8::read(from, version)? < 1 {
            return Ok(None);
        }
        T::read(from, version).map(Some)
    }
    fn write(&self, out: &mut Pieces, version: i16) {
        let Some(value) = self else { return (-i8::from(T::IS_STRUCT)).write(out, version) };
        if T::IS_STRUCT {
            1_i8.write(out, version);
        }
        value.write(out, version);
    }
}

/// Structs with their fields in the order of the wire. `= N..` gives the versions of a field.
macro_rules! structs {
    ($($(#[$about:meta])* $name:ident { $($field:ident: $type:ty $(= $versions:expr)?),+ $(,)? })+) => {$(
        $(#[$about])*
        #[derive(Debug, Clone, Default, PartialEq, Eq)]
        pub struct $name {
            $(pub $field: $type,)+
        }

        const _: () = {
            use walrus_types::fields::{DecodeError, Reader};
            use $crate::flexible::{Field, Pieces};

            impl Field for $name {
                const IS_STRUCT: bool = true;
                fn read(from: &mut Reader<'_>, version: i16) -> Result<Self, DecodeError> {
                    let mut value = Self::default();
                    $($(if ($versions).contains(&version))? { value.$field = Field::read(from, version)?; })+
                    from.tags()?;
                    Ok(value)
                }
                fn write(&self, out: &mut Pieces, version: i16) {
                    $($(if ($versions).contains(&version))? { self.$field.write(out, version); })+
                    out.last.tags(&[]);
                }
            }
        };
    )+};
}

/// Lets a request and its response be used like those of kafka-protocol.
macro_rules! api {
    ($api:ident, $request:ident, $response:ident) => {
        impl kafka_protocol::protocol::Request for $request {
            const KEY: i16 = $crate::versions::Api::$api.key();
            type Response = $response;
        }
        api!($api, $request, header 2);
        api!($api, $response, header 1);
    };
    ($api:ident, $name:ident, header $header:literal) => {
        const _: () = {
            use kafka_protocol::protocol::{self, VersionRange, buf};
            use $crate::flexible::{Field, pieces};

            impl protocol::Message for $name {
                const VERSIONS: VersionRange = {
                    let served = $crate::versions::Api::$api.served();
                    VersionRange { min: served.min, max: served.max }
                };
                const DEPRECATED_VERSIONS: Option<VersionRange> = None;
            }
            impl protocol::HeaderVersion for $name {
                fn header_version(_: i16) -> i16 {
                    $header
                }
            }
            impl protocol::Encodable for $name {
                fn encode<B: buf::ByteBufMut>(&self, out: &mut B, version: i16) -> anyhow::Result<()> {
                    out.put_slice(&pieces(self, version).concat());
                    Ok(())
                }
                fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
                    Ok(pieces(self, version).iter().map(bytes::Bytes::len).sum())
                }
            }
            impl protocol::Decodable for $name {
                fn decode<B: buf::ByteBuf>(from: &mut B, version: i16) -> anyhow::Result<Self> {
                    let bytes = from.peek_bytes(0..from.remaining());
                    let mut reader = walrus_types::fields::Reader::new(&bytes, "message");
                    reader.set_flexible();
                    let message = Field::read(&mut reader, version)?;
                    from.advance(bytes.len() - reader.rest().len());
                    Ok(message)
                }
            }
        };
    };
}

pub(crate) use {api, structs};

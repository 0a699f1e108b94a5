//! The form of the responses about lag. On the wire they are the variants of one postcard enum: a
//! number, then the data.

use std::{fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, DeserializeOwned, SeqAccess, Visitor},
};

use crate::unavailable::Unavailable;

// The numbers of the variants.
pub(super) const ENDS: u32 = 0;
pub(super) const SPOTS: u32 = 1;
pub(super) const DOCUMENT: u32 = 2;
const UNAVAILABLE: u32 = 3;
pub(super) const RECORDS: u32 = 4;

/// The data of the variant `VARIANT`, or why the receiver cannot answer now.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Response<const VARIANT: u32, T>(pub(super) Result<T, Unavailable>);

/// A document of the admin API, as JSON: postcard cannot read its optional fields.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Json<T> {
    text: String,
    #[serde(skip)]
    document: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> Json<T> {
    pub(super) fn of(document: &T) -> Result<Self, Unavailable> {
        let text = serde_json::to_string(document).map_err(Unavailable::because)?;
        Ok(Self { text, document: PhantomData })
    }

    pub(super) fn read(&self) -> serde_json::Result<T> {
        serde_json::from_str(&self.text)
    }
}

impl<const VARIANT: u32, T: Serialize> Serialize for Response<VARIANT, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Ok(data) => (VARIANT, data).serialize(serializer),
            Err(why) => (UNAVAILABLE, why).serialize(serializer),
        }
    }
}

impl<'de, const VARIANT: u32, T: Deserialize<'de>> Deserialize<'de> for Response<VARIANT, T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(2, ResponseVisitor(PhantomData))
    }
}

struct ResponseVisitor<const VARIANT: u32, T>(PhantomData<T>);

impl<'de, const VARIANT: u32, T: Deserialize<'de>> Visitor<'de> for ResponseVisitor<VARIANT, T> {
    type Value = Response<VARIANT, T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "variant {VARIANT} or {UNAVAILABLE} with its data")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Self::Value, A::Error> {
        let result = match parts.next_element::<u32>()? {
            Some(UNAVAILABLE) => parts.next_element()?.map(Err),
            Some(variant) if variant == VARIANT => parts.next_element()?.map(Ok),
            _ => None,
        };
        result.map(Response).ok_or_else(|| de::Error::custom("the response to another request"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_written_and_read_as_a_variant_of_the_released_enum() {
        for (response, released) in [
            (Response::<RECORDS, u8>(Ok(9)), &b"\x04\x09"[..]),
            (Response(Err(Unavailable::because("no"))), b"\x03\x02no"),
        ] {
            assert_eq!(postcard::to_vec(&response).unwrap(), released);
            assert_eq!(postcard::from_bytes(released), Ok(response));
        }
    }

    #[test]
    fn a_document_is_sent_as_a_string() {
        let response = Response::<DOCUMENT, _>(Json::of(&[1, 2]).map(Some));
        assert_eq!(postcard::to_vec(&response).unwrap(), b"\x02\x01\x05[1,2]");
    }

    #[test]
    fn the_response_to_another_request_is_not_read() {
        assert!(postcard::from_bytes::<Response<SPOTS, u8>>(b"\x04\x09").is_err());
    }
}

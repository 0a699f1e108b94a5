//! A filter expression of JSONPath (RFC 9535), in which `@` is the value of the record.

use std::{borrow::Cow, fmt, str::FromStr};

use serde::de::{Deserializer as _, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};
use serde_json_path::JsonPath;

use super::{numbers::Literals, quoted::NumericMembers};

#[derive(Debug, Clone)]
pub struct Condition {
    path: JsonPath,
    literals: Literals,
    numeric: NumericMembers,
    /// The members of the value that it reads; `None` if it may read any. Building the others
    /// would take most of the time of a search.
    members: Option<Vec<String>>,
}

impl FromStr for Condition {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, String> {
        let wrong = |_| {
            format!(
                "{given:?} is not a JSONPath condition, like @.amount > 100 && @.user.name == \"ann\""
            )
        };
        let literals = Literals::of(given);
        let filter = literals.with_stand_ins(given.trim());
        let path = JsonPath::parse(&format!("$[?{filter}]")).map_err(wrong)?;
        Ok(Self { path, literals, numeric: NumericMembers::of(given), members: members(given) })
    }
}

/// The name after each `@.`, if the value is reached in no other way.
fn members(condition: &str) -> Option<Vec<String>> {
    let is_of_name = |c: &char| c.is_ascii_alphanumeric() || *c == '_' || !c.is_ascii();
    let name = |after: &str| {
        let name: String = after.strip_prefix('.')?.chars().take_while(is_of_name).collect();
        (!name.is_empty()).then_some(name)
    };
    // With `]` a condition can end the filter and continue from the value itself.
    if condition.contains(['$', ']']) {
        return None;
    }
    condition.split('@').skip(1).map(name).collect()
}

impl Condition {
    pub(super) fn is_met_by(&self, value: &[u8]) -> bool {
        let mut value = Cow::Borrowed(value);
        let mut json = self.parse(&value);
        if json.as_ref().is_some_and(|json| self.numeric.are_quoted_in(json)) {
            let unquoted = self.numeric.unquoted(&String::from_utf8_lossy(&value));
            value = Cow::Owned(unquoted.into_bytes());
            json = self.parse(&value);
        }
        if json.as_ref().is_some_and(|json| self.literals.are_close_to(json))
            && let Ok(text) = str::from_utf8(&value)
        {
            json = self.parse(self.literals.with_stand_ins(text).as_bytes());
        }
        json.is_some_and(|json| !self.path.query(&Value::Array(vec![json])).is_empty())
    }

    fn parse(&self, value: &[u8]) -> Option<Value> {
        self.needed_of(value).or_else(|| serde_json::from_slice(value).ok())
    }

    /// `None` also if the value is not an object, or has a name with an escape.
    fn needed_of(&self, value: &[u8]) -> Option<Value> {
        let mut json = serde_json::Deserializer::from_slice(value);
        let object = json.deserialize_map(Only(self.members.as_deref()?)).ok()?;
        json.end().ok().map(|()| object)
    }
}

/// Builds these members of an object, and passes over the others.
struct Only<'a>(&'a [String]);

impl<'de> Visitor<'de> for Only<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while let Some(name) = members.next_key::<&str>()? {
            if self.0.iter().any(|wanted| wanted == name) {
                object.insert(name.to_owned(), members.next_value()?);
            } else {
                members.next_value::<IgnoredAny>()?;
            }
        }
        Ok(Value::Object(object))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_compared_with_a_literal_by_all_its_digits() {
        let between = "@.n1 > 1700000000000000001 && @.n1 < 1700000000000000003";
        for (condition, number, is_met) in [
            ("@.n1 == 9007199254740993", "9007199254740993", true),
            ("@.n1 == 9007199254740993", "9007199254740992", false),
            ("@.n1 < -9007199254740992", "-9007199254740993", true),
            ("@.n1 > 0.1", "0.10000000000000000001", true),
            ("@.n1 == 100", "1.00e2", true),
            ("@.n1[0] == 0 && length(@.n1) == 1", "[-0.0]", true),
            ("@.n1 == '1.00000000000000000001' && @.m == 1", r#""1.00000000000000000001""#, true),
            (between, "1700000000000000001", false),
            (between, "1700000000000000002", true),
            (between, "1700000000000000003", false),
            (between, "1700000000000000300", false),
        ] {
            let value = format!(r#"{{"n1":{number},"m":1}}"#);
            let found = condition.parse::<Condition>().unwrap().is_met_by(value.as_bytes());
            assert_eq!(found, is_met, "{condition} of {value}");
        }
    }

    #[test]
    fn a_decimal_in_quotes_is_a_number_where_it_is_compared_with_one() {
        let value = r#"{"sum":"200.00","zip":"10115","line":{"tax": "-0.10000000000000000001"}}"#;
        for (condition, is_met) in [
            ("@.sum > 100", true),
            ("@.sum > 1000", false),
            ("@.sum != 200", false),
            ("100<=@['sum'] && @.zip == '10115'", true),
            ("@.line.tax < -0.1", true),
            ("length(@.zip) == 5", true),
            ("@.zip == '10115' || @.zip == 7", true),
        ] {
            let found = condition.parse::<Condition>().unwrap().is_met_by(value.as_bytes());
            assert_eq!(found, is_met, "{condition}");
        }
    }

    #[test]
    fn a_condition_sees_every_member_that_it_can_reach() {
        let order = r#"{"amount":7,"größe":1,"user":{"name":"a@b"},"tags":["x"]}"#;
        for (condition, value, is_met) in [
            ("@.amount > 5 && @.user.name", order, true),
            ("@.amount > 7", order, false),
            ("@.größe == 1", order, true),
            ("@.user.name == 'a@b'", order, true),
            ("@['amount'] == 7", order, true),
            ("@..name", order, true),
            ("count(@.*) == 4", order, true),
            ("length(@) == 4", order, true),
            ("@.amount && length(value($.*)) == 4", order, true),
            ("@.amount]['tags'", order, true),
            ("@.a == 1", r#"{"\u0061":1}"#, true),
            ("!@.a", "5", true),
            ("@.a == 1", r#"{"a":1,"b":"#, false),
            ("@.a == 1", r#"{"a":1} x"#, false),
        ] {
            let found = condition.parse::<Condition>().unwrap().is_met_by(value.as_bytes());
            assert_eq!(found, is_met, "{condition} of {value}");
        }
    }
}

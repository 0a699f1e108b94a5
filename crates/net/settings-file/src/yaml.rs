//! A YAML file as a tree, with the positions of its nodes.
//!
//! The YAML parser returns values without positions, but its errors have them. So each node has the
//! number of its visit. To find its position, the file is parsed again by a visitor that fails at
//! this number.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    fmt,
};

use serde::de::{DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};

/// Values in a file, including those that aliases repeat. A playbook has a few hundred.
pub const NODES_MAX: u32 = 100_000;

/// The position of a node: the number of its file, and of its visit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodePosition {
    pub file: usize,
    pub node: u32,
}

#[derive(Debug, Clone)]
pub struct Node {
    pub place: NodePosition,
    pub value: Value,
}

/// Scalars are text, because their type depends on the key.
#[derive(Debug, Clone)]
pub enum Value {
    Nothing,
    Text(String),
    List(Vec<Node>),
    Map(Vec<(Node, Node)>),
}

impl Node {
    /// The value of a key of this mapping.
    pub fn get(&self, key: &str) -> Option<&Self> {
        let Value::Map(entries) = &self.value else { return None };
        entries.iter().find(|(given, _)| given.text() == Some(key)).map(|(_, value)| value)
    }

    pub fn text(&self) -> Option<&str> {
        if let Value::Text(text) = &self.value { Some(text) } else { None }
    }
}

pub fn read(file: usize, text: &str) -> Result<Node, serde_yaml::Error> {
    Reader { file, nodes_max: NODES_MAX, pass: &Pass::default() }
        .deserialize(serde_yaml::Deserializer::from_str(text))
}

/// All documents of a file, with scalars as they are written: `1.10` is not `1.1`.
pub fn read_all(file: usize, text: &str, nodes_max: u32) -> Result<Vec<Node>, serde_yaml::Error> {
    // The parser gives the text only to those who know that a scalar follows.
    let first = Pass::default();
    Reader { file, nodes_max, pass: &first }.documents(text)?;
    Reader { file, nodes_max, pass: &Pass { scalars: first.scalars, ..Pass::default() } }
        .documents(text)
}

/// Line and column of a node, counted from 1.
pub fn position(text: &str, node: u32) -> (usize, usize) {
    let pass = &Pass { stop_at: Some(node), ..Pass::default() };
    let stopped = Reader { file: 0, nodes_max: u32::MAX, pass }.documents(text).err();
    let location = stopped.and_then(|error| error.location());
    location.map_or((1, 1), |at| (at.line(), at.column()))
}

/// One pass over a file.
#[derive(Default)]
struct Pass {
    visited: Cell<u32>,
    stop_at: Option<u32>,
    scalars: RefCell<BTreeSet<u32>>,
}

#[derive(Clone, Copy)]
struct Reader<'r> {
    file: usize,
    nodes_max: u32,
    pass: &'r Pass,
}

impl Reader<'_> {
    fn documents(self, text: &str) -> Result<Vec<Node>, serde_yaml::Error> {
        serde_yaml::Deserializer::from_str(text)
            .map(|document| self.deserialize(document))
            .collect()
    }
}

impl<'de> DeserializeSeed<'de> for Reader<'_> {
    type Value = Node;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Node, D::Error> {
        let node = self.pass.visited.get();
        self.pass.visited.set(node.saturating_add(1));
        if self.pass.stop_at == Some(node) {
            return from.deserialize_any(Stop);
        }
        if node >= self.nodes_max {
            return Err(D::Error::custom(format!("more than {node} values")));
        }
        let is_scalar = self.pass.scalars.borrow().contains(&node);
        let value =
            if is_scalar { from.deserialize_str(self) } else { from.deserialize_any(self) }?;
        if let Value::Text(_) = value {
            self.pass.scalars.borrow_mut().insert(node);
        }
        Ok(Node { place: NodePosition { file: self.file, node }, value })
    }
}

impl<'de> Visitor<'de> for Reader<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value without a tag")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Nothing)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Nothing)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Text(value.to_string()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(Value::Text(value.to_string()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(Value::Text(value.to_string()))
    }

    fn visit_i128<E>(self, value: i128) -> Result<Value, E> {
        Ok(Value::Text(value.to_string()))
    }

    fn visit_u128<E>(self, value: u128) -> Result<Value, E> {
        Ok(Value::Text(value.to_string()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(Value::Text(value.to_string()))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(Value::Text(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut from: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = from.next_element_seed(self)? {
            items.push(item);
        }
        Ok(Value::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut from: A) -> Result<Value, A::Error> {
        let mut entries = Vec::new();
        let mut merged = Vec::new();
        while let Some(key) = from.next_key_seed(self)? {
            let value = from.next_value_seed(self)?;
            // YAML's merge key: `<<: *name` adds the entries of another mapping.
            let is_merge = key.text() == Some("<<");
            match (is_merge, value.value) {
                (true, Value::Map(more)) => merged.extend(more),
                (_, content) => entries.push((key, Node { place: value.place, value: content })),
            }
        }
        for (key, value) in merged {
            let is_given =
                entries.iter().any(|(given, _): &(Node, Node)| given.text() == key.text());
            if !is_given {
                entries.push((key, value));
            }
        }
        Ok(Value::Map(entries))
    }
}

/// Fails for every value, so that the parser reports its position.
struct Stop;

impl Visitor<'_> for Stop {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("nothing")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places(text: &str, node: &Node, found: &mut Vec<String>) {
        let (line, column) = position(text, node.place.node);
        match &node.value {
            Value::Nothing => found.push(format!("{line}:{column} nothing")),
            Value::Text(value) => found.push(format!("{line}:{column} {value}")),
            Value::List(items) => items.iter().for_each(|item| places(text, item, found)),
            Value::Map(entries) => {
                for (key, value) in entries {
                    places(text, key, found);
                    places(text, value, found);
                }
            }
        }
    }

    #[test]
    fn every_value_can_be_found_again_however_it_is_written() {
        for (text, expected) in [
            ("", "1:1 nothing"),
            ("a: 1\nb:\n  - x\n  - 'y z'\n", "1:1 a, 1:4 1, 2:1 b, 3:5 x, 4:5 y z"),
            ("{a: [1, 2.5],\r\n b: true}\r\n", "1:2 a, 1:6 1, 1:9 2.5, 2:2 b, 2:5 true"),
            ("a: 1\na: 2\n", "1:1 a, 1:4 1, 2:1 a, 2:4 2"),
            ("a: &x {b: 1}\nc:\n  <<: *x\n", "1:1 a, 1:8 b, 1:11 1, 2:1 c, 1:8 b, 1:11 1"),
        ] {
            let root = read(0, text).unwrap();
            let mut found = Vec::new();
            places(text, &root, &mut found);
            assert_eq!(found.join(", "), expected, "{text:?}");
        }
    }

    #[test]
    fn aliases_cannot_make_a_small_file_large() {
        let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for at in 1..9 {
            let last = at - 1;
            let ten = vec![format!("*a{last}"); 10].join(", ");
            text += &format!("a{at}: &a{at} [{ten}]\n");
        }
        assert!(read(0, &text).is_err());
    }
}

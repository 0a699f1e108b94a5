//! Writes messages as server-sent events.

use bytes::Bytes;
use serde::Serialize;
use walrus_admin_api::{Document, Kind};

/// The start of every stream: the client's delay before it reconnects.
pub(super) const GREETING: &[u8] = b": walrus\nretry: 1000\n\n";

/// A message with a document. `id` tells the client that it has everything up to that version.
pub(super) fn frame<T: Kind + Serialize>(name: &str, id: Option<u64>, document: &T) -> Bytes {
    frame_of_json(name, id, &serde_json::to_vec(&Document::of(document)).expect("plain data"))
}

/// JSON escapes line ends, so the document is one line.
pub(super) fn frame_of_json(name: &str, id: Option<u64>, document: &[u8]) -> Bytes {
    let id = id.map(|id| format!("\nid: {id}")).unwrap_or_default();
    let head = format!("event: {name}{id}\ndata: ");
    [head.as_bytes(), document, b"\n\n"].concat().into()
}

/// A comment or an id without data, so that the connection is not silent.
pub(super) fn heartbeat(id: Option<u64>) -> Bytes {
    match id {
        Some(id) => Bytes::from(format!(":\nid: {id}\n\n")),
        None => Bytes::from_static(b":\n\n"),
    }
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::operation::OperationList;

    use super::*;

    #[test]
    fn a_message_is_three_lines_and_a_blank_one() {
        let answer = OperationList { metadata_version: 7, items: Vec::new() };
        let text = String::from_utf8(frame("x", Some(7), &answer).to_vec()).unwrap();
        let lines: Vec<&str> = text.split('\n').collect();
        assert_eq!(lines.len(), 5, "{text}");
        assert_eq!((lines[0], lines[1], lines[3], lines[4]), ("event: x", "id: 7", "", ""));
        assert!(lines[2].starts_with("data: {\"apiVersion\""), "{text}");
        assert!(!frame("x", None, &answer).windows(3).any(|three| three == b"id:"));
    }
}

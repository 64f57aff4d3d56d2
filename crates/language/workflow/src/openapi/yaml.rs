//! Converts a YAML document to JSON text without building a tree, so that large documents need little memory.
//!
//! Numbers become text, because nothing in an operation needs them. Tags are ignored.

use std::collections::BTreeMap;
use std::ops::Range;

use saphyr_parser::{Event, Parser, ScalarStyle};

/// Largest JSON text, bytes. A short document can repeat a long value many times.
const JSON_BYTES_MAX: usize = 64 << 20;

/// An array or object that has not ended yet.
struct Open {
    is_object: bool,
    is_empty: bool,
    wants_key: bool,
    start: usize,
    anchor: usize,
}

#[derive(Default)]
struct Writer {
    json: String,
    open: Vec<Open>,
    /// The text of each value that an alias can refer to.
    anchors: BTreeMap<usize, Range<usize>>,
}

/// The document as JSON text.
pub(super) fn to_json(yaml: &str) -> Result<String, String> {
    let mut writer = Writer::default();
    let mut parser = Parser::new_from_str(yaml);
    while let Some(next) = parser.next_event() {
        let (event, span) =
            next.map_err(|error| format!("line {}: not valid YAML: {}", error.marker().line().max(1), error.info()))?;
        writer.write(event).map_err(|why| format!("line {}: {why}", span.start.line().max(1)))?;
    }
    Ok(writer.json)
}

impl Writer {
    fn write(&mut self, event: Event<'_>) -> Result<(), String> {
        match event {
            Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentEnd => {}
            Event::DocumentStart(_) if self.json.is_empty() => {}
            Event::DocumentStart(_) => return Err("a second YAML document begins here".to_owned()),
            Event::Scalar(text, style, anchor, _) => {
                let is_plain = !self.begin_value() && style == ScalarStyle::Plain;
                let start = self.json.len();
                match &*text {
                    "true" | "True" | "TRUE" if is_plain => self.json.push_str("true"),
                    "false" | "False" | "FALSE" if is_plain => self.json.push_str("false"),
                    "" | "~" | "null" if is_plain => self.json.push_str("null"),
                    text => self.json.push_str(&serde_json::Value::from(text).to_string()),
                }
                self.anchors.insert(anchor, start..self.json.len());
            }
            Event::Alias(anchor) => {
                let is_key = self.begin_value();
                let copied = self.anchors.get(&anchor).ok_or("the alias is inside the value that it refers to")?;
                let copied = copied.clone();
                if is_key && !self.json[copied.clone()].starts_with('"') {
                    return Err("a key must be a string".to_owned());
                }
                self.json.extend_from_within(copied);
            }
            Event::SequenceStart(anchor, _) => self.begin(false, anchor)?,
            Event::MappingStart(anchor, _) => self.begin(true, anchor)?,
            Event::SequenceEnd | Event::MappingEnd => {
                if let Some(Open { is_object, start, anchor, .. }) = self.open.pop() {
                    self.json.push(if is_object { '}' } else { ']' });
                    self.anchors.insert(anchor, start..self.json.len());
                }
            }
        }
        if self.json.len() > JSON_BYTES_MAX {
            return Err(format!("with its aliases expanded, the document has more than {JSON_BYTES_MAX} bytes"));
        }
        Ok(())
    }

    /// Writes the separator before the next value. Returns whether the value is a key.
    fn begin_value(&mut self) -> bool {
        let Some(open) = self.open.last_mut() else { return false };
        let is_key = open.is_object && open.wants_key;
        if open.is_object && !is_key {
            self.json.push(':');
        } else if !std::mem::replace(&mut open.is_empty, false) {
            self.json.push(',');
        }
        open.wants_key = !is_key;
        is_key
    }

    fn begin(&mut self, is_object: bool, anchor: usize) -> Result<(), String> {
        if self.begin_value() {
            return Err("a key must be a string, not an array or object".to_owned());
        }
        let start = self.json.len();
        self.json.push(if is_object { '{' } else { '[' });
        self.open.push(Open { is_object, is_empty: true, wants_key: true, start, anchor });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn read(yaml: &str) -> Result<Value, String> {
        to_json(yaml).map(|json| serde_json::from_str(&json).unwrap())
    }

    #[test]
    fn yaml_becomes_the_same_json() {
        let yaml = "a: &x {true: yes, 200: 1.0, n: }\nb: [*x, true, 'true', \"\\\"\", []]\n&k c: ~\nd: {*k : {}}\ne: |\n  text\n";
        let x = json!({"true": "yes", "200": "1.0", "n": null});
        let expected = json!({"a": x, "b": [x, true, "true", "\"", []], "c": null, "d": {"c": {}}, "e": "text\n"});
        assert_eq!(read(yaml), Ok(expected));
        assert_eq!(read("- 1\n- [a, b]"), Ok(json!(["1", ["a", "b"]])));
    }

    #[test]
    fn invalid_yaml_is_refused_with_its_line() {
        for (yaml, why) in [
            ("a: 1\nb: *x\nc: 2", "line 2"),
            ("a: 1\n---\nb: 2", "a second YAML document"),
            ("? [a]\n: b", "a key must be a string"),
            ("a: &x [*x]", "inside the value"),
        ] {
            let error = read(yaml).unwrap_err();
            assert!(error.contains(why), "{yaml}: {error}");
        }
    }

    #[test]
    fn repeated_aliases_cannot_fill_the_memory() {
        let mut yaml = format!("a0: &a0 {}\n", "x".repeat(1000));
        for level in 1..10 {
            let copies = vec![format!("*a{}", level - 1); 10].join(", ");
            yaml.push_str(&format!("a{level}: &a{level} [{copies}]\n"));
        }
        assert!(read(&yaml).unwrap_err().contains("with its aliases expanded"));
    }
}

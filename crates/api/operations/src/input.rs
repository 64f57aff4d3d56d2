//! The input of an operation, put together from the parts of an HTTP request. Pure.

use fleet_core::{Error, ErrorKind, Timestamp};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, de};
use serde_json::{Map, Value};

/// A name and its text, from the path or the query.
pub type Parameter = (String, String);

/// The members of `body`, and the parameters of path and query with the types of `schema`.
///
/// # Errors
/// `InvalidInput` if a name is unknown or given twice, or if the body is no JSON object.
pub fn input(
    schema: &Value,
    path: impl IntoIterator<Item = Parameter>,
    query: impl IntoIterator<Item = Parameter>,
    body: &[u8],
) -> Result<Map<String, Value>, Error> {
    let mut input = Map::new();
    for (name, text) in path {
        input.insert(name, Value::String(text));
    }
    for (name, text) in query {
        let schema = known(schema, &name)?;
        if types(schema).any(|kind| kind == "array") {
            let item = typed(&schema["items"], text);
            match input.entry(name).or_insert_with(|| Value::Array(Vec::new())) {
                Value::Array(items) => items.push(item),
                _ => return Err(wrong("a parameter of the path is repeated in the query")),
            }
        } else if let Some(_earlier) = input.insert(name.clone(), typed(schema, text)) {
            return Err(wrong(format!("{name}: it is given twice")));
        }
    }
    let body = if body.iter().all(u8::is_ascii_whitespace) {
        Map::new()
    } else {
        serde_json::from_slice(body).map_err(|error| match fleet_core::json::is_too_deep(body) {
            true => wrong(fleet_core::json::too_deep("a value in the body")),
            false => wrong(format!("the body is not a JSON object: {error}")),
        })?
    };
    check_names(schema, &body)?;
    for (name, value) in body {
        if let Some(earlier) = input.get(&name).filter(|earlier| **earlier != value) {
            return Err(wrong(format!("{name}: the address says {earlier}, the body says {value}")));
        }
        input.insert(name, value);
    }
    Ok(input)
}

/// Refuses a member of `input` that is no parameter.
///
/// # Errors
/// `InvalidInput` with the names of the parameters.
pub fn check_names(schema: &Value, input: &Map<String, Value>) -> Result<(), Error> {
    input.keys().try_for_each(|name| known(schema, name).map(drop))
}

fn wrong(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// The schema of the parameter `name`.
fn known<'a>(schema: &'a Value, name: &str) -> Result<&'a Value, Error> {
    let properties = schema["properties"].as_object();
    properties.and_then(|properties| properties.get(name)).ok_or_else(|| {
        let names: Vec<&str> = properties.into_iter().flat_map(Map::keys).map(String::as_str).collect();
        let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        wrong(format!("there is no parameter `{name}`")).with_next_step(format!("The parameters are: {known}."))
    })
}

/// The types that `schema` allows.
fn types(schema: &Value) -> impl Iterator<Item = &str> {
    let (one, several) = (schema["type"].as_str(), schema["type"].as_array());
    one.into_iter().chain(several.into_iter().flatten().filter_map(Value::as_str))
}

/// `text` as a value of a type in `schema`. Text that does not fit stays text, and is refused with the others.
fn typed(schema: &Value, text: String) -> Value {
    let is_plain = types(schema).any(|kind| matches!(kind, "boolean" | "integer" | "number"));
    let value = is_plain.then(|| serde_json::from_str::<Value>(&text).ok()).flatten();
    value.filter(|value| value.is_number() || value.is_boolean()).unwrap_or(Value::String(text))
}

/// The input of an operation without parameters.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Nothing {}

/// A text that is not empty, if it is given. The empty variable of a script must not select everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Text(pub String);

impl Text {
    /// `text`, unless it is empty.
    pub fn optional(text: &str) -> Option<Self> {
        (!text.is_empty()).then(|| Self(text.to_owned()))
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        if text.is_empty() {
            Err(de::Error::custom("it is empty; omit the parameter to leave it open"))
        } else {
            Ok(Self(text))
        }
    }
}

impl JsonSchema for Text {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Text".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "minLength": 1 })
    }
}

/// A time in RFC 3339.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moment(pub Timestamp);

impl Moment {
    /// Milliseconds since 1970, as messages have them.
    pub fn ms(self) -> u64 {
        self.0.0
    }
}

impl<'de> Deserialize<'de> for Moment {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        // In a query, `+` means a space.
        let with_offset = || text.rsplit_once(' ').map(|(time, offset)| format!("{time}+{offset}"));
        let time: Option<jiff::Timestamp> = text.parse().ok().or_else(|| with_offset()?.parse().ok());
        let ms = time.and_then(|time| u64::try_from(time.as_millisecond()).ok());
        let wrong = || de::Error::custom(format!("`{text}` is no time such as 2026-12-24T18:00:00+01:00"));
        ms.map(|ms| Self(Timestamp(ms))).ok_or_else(wrong)
    }
}

impl JsonSchema for Moment {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Moment".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "format": "date-time" })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(query: &[(&str, &str)], body: &str) -> Result<Value, String> {
        let schema = json!({ "properties": {
            "job": { "type": "string" },
            "limit": { "type": ["integer", "null"] },
            "decided": { "type": "boolean" },
            "state": { "type": "array", "items": { "type": "string" } },
        } });
        let owned = |(name, text): &(&str, &str)| (String::from(*name), String::from(*text));
        let path = [("job".to_owned(), "7".to_owned())];
        let input = input(&schema, path, query.iter().map(owned), body.as_bytes());
        input.map(Value::Object).map_err(|error| error.message)
    }

    #[test]
    fn parameters_have_the_types_of_the_schema() {
        let query = [("limit", "5"), ("decided", "true"), ("state", "failed"), ("state", "1")];
        let expected = json!({ "job": "7", "limit": 5, "decided": true, "state": ["failed", "1"] });
        assert_eq!(read(&query, ""), Ok(expected));
        assert_eq!(read(&[("limit", "many")], " "), Ok(json!({ "job": "7", "limit": "many" })));
        assert_eq!(read(&[], r#"{"job":"7","limit":5}"#), Ok(json!({ "job": "7", "limit": 5 })));
    }

    #[test]
    fn unknown_and_contradicting_parameters_are_refused() {
        for (query, body, part) in [
            (&[("sort", "up")] as &[(&str, &str)], "", "no parameter `sort`"),
            (&[], r#"{"sort":"up"}"#, "no parameter `sort`"),
            (&[("limit", "5"), ("limit", "6")], "", "limit: it is given twice"),
            (&[("job", "8")], "", "job: it is given twice"),
            (&[], r#"{"job":"8"}"#, r#"job: the address says "7", the body says "8""#),
            (&[], "[1]", "not a JSON object"),
            (&[], "{", "not a JSON object"),
            (&[], &format!(r#"{{"input": {}{}}}"#, "[".repeat(127), "]".repeat(127)), "deeper than 100 levels"),
        ] {
            let error = read(query, body).expect_err(part);
            assert!(error.contains(part), "{error}");
        }
    }

    #[test]
    fn times_have_a_zone() {
        let read = |text: &str| serde_json::from_value::<Moment>(json!(text)).map(Moment::ms).ok();
        assert_eq!(read("1970-01-01T01:00:01+01:00"), Some(1_000));
        assert_eq!(read("1970-01-01T01:00:01 01:00"), Some(1_000), "a query has a space instead of `+`");
        assert_eq!(read("2026-12-24T18:00:00"), None);
        assert_eq!(read("1969-12-24T18:00:00Z"), None);
    }
}

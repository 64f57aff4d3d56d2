//! Reads the list that a source has returned, and compares it with the remembered items. Pure.

use std::collections::BTreeMap;

use fleet_core::limits::{INPUT_BYTES_MAX, REFERENCE_BYTES_MAX};
use fleet_core::{Digest, Timestamp};
use fleet_model::triggers::record::poll::PolledItem;
use fleet_node::decisions::queue_key::{KeyError, QueueKey};
use serde_json::Value;

/// Most items in one list.
const ITEMS_MAX: usize = 50_000;
/// Most unusable items that a report names.
const NAMED_MAX: usize = 3;
/// Largest cursor as JSON, bytes.
const CURSOR_BYTES_MAX: usize = 4_096;
/// The key that stands for the whole content of an item.
const WHOLE_ITEM: &str = ".";

pub(super) struct Item {
    pub(super) key: String,
    pub(super) digest: Digest,
    pub(super) json: String,
}

/// The items of a list that can start a job, in their order.
#[derive(Default)]
pub(super) struct Listing {
    items: Vec<Item>,
    /// Why the others cannot; empty if there are none.
    problem: String,
    /// The cursor for the next poll, JSON.
    cursor: Option<String>,
}

/// What a list changes.
#[derive(Default)]
pub(super) struct Changes {
    pub(super) new: Vec<Item>,
    /// Items that were missing, and are listed again.
    pub(super) returned: Vec<Digest>,
    /// Items that are missing for the first time.
    pub(super) missing: Vec<Digest>,
    pub(super) forgotten: Vec<Digest>,
    pub(super) problem: String,
    pub(super) cursor: Option<String>,
}

impl Listing {
    /// Reads the `output` of a source. The error says why it is of no use at all.
    pub(super) fn read(output: &[u8], item_key: &str, now: Timestamp) -> Result<Self, String> {
        let (values, cursor) = items_and_cursor(output)?;
        if values.len() > ITEMS_MAX {
            return Err(format!("its list has {} items, but at most {ITEMS_MAX} are allowed", values.len()));
        }
        let expression = QueueKey::new(item_key).map_err(reason)?;

        let mut listing = Self { cursor, ..Self::default() };
        let is_whole = item_key.trim() == WHOLE_ITEM;
        let mut positions = BTreeMap::new();
        let mut problems = Vec::new();
        for (position, value) in values.iter().enumerate() {
            match Item::read(value, &expression, is_whole, now) {
                Ok(item) => match *positions.entry(item.digest).or_insert(position) {
                    first if first == position => listing.items.push(item),
                    // Pages of a changing list can overlap.
                    first if values[first] == *value => {}
                    first => {
                        problems.push((position, format!("has the same key `{}` as item {}", item.key, first + 1)))
                    }
                },
                Err(problem) => problems.push((position, problem)),
            }
        }

        if !problems.is_empty() {
            let count = problems.len();
            let named =
                problems.iter().take(NAMED_MAX).map(|(position, problem)| format!("item {} {problem}", position + 1));
            let named = named.collect::<Vec<_>>().join("; ");
            listing.problem = format!("{count} of {} items cannot start a job: {named}", values.len());
        }
        Ok(listing)
    }

    /// An item is forgotten if it has been missing since before the counted time `forget_before_ms`.
    pub(super) fn compare(self, mut remembered: BTreeMap<Digest, PolledItem>, forget_before_ms: u64) -> Changes {
        let mut changes = Changes { problem: self.problem, cursor: self.cursor, ..Changes::default() };
        for item in self.items {
            match remembered.remove(&item.digest) {
                None => changes.new.push(item),
                Some(known) => changes.returned.extend(known.missing_since_ms.map(|_| item.digest)),
            }
        }

        for (digest, known) in remembered {
            match known.missing_since_ms {
                None => changes.missing.push(digest),
                Some(since_ms) if since_ms < forget_before_ms => changes.forgotten.push(digest),
                Some(_) => {}
            }
        }
        changes
    }
}

impl Item {
    fn read(value: &Value, expression: &QueueKey, is_whole: bool, now: Timestamp) -> Result<Self, String> {
        let json = value.to_string();
        if json.len() > INPUT_BYTES_MAX {
            return Err(format!("has more than {INPUT_BYTES_MAX} bytes"));
        }

        let mut plain = value.clone();
        drop_zero_fractions(&mut plain);
        let plain = plain.to_string();
        let key = match expression.of(plain.as_bytes(), now) {
            Err(KeyError::TooLong(_)) if is_whole => Some(Digest::of(plain.as_bytes()).to_string()),
            key => key.map_err(|error| format!("has no key: {}", reason(error)))?,
        };
        let key = key.filter(|key| !is_blank(key)).ok_or("has no key")?;
        Ok(Self { digest: Digest::of(key.as_bytes()), key, json })
    }
}

/// The `output` of a source is a list, or an object with exactly `items` and `cursor`.
fn items_and_cursor(output: &[u8]) -> Result<(Vec<Value>, Option<String>), String> {
    let (items, cursor) = match serde_json::from_slice::<Value>(output).unwrap_or_default() {
        Value::Object(mut parts) if parts.len() == 2 && parts.contains_key("cursor") => {
            (parts.shift_remove("items").unwrap_or_default(), parts.shift_remove("cursor"))
        }
        list => (list, None),
    };
    let Value::Array(items) = items else {
        return Err("its output is not a list; select the list with `output.as`".to_owned());
    };

    let cursor = cursor.filter(|cursor| !cursor.is_null()).map(|cursor| cursor.to_string());
    if cursor.as_ref().is_some_and(|cursor| cursor.len() > CURSOR_BYTES_MAX) {
        return Err(format!("its cursor has more than {CURSOR_BYTES_MAX} bytes"));
    }
    Ok((items, cursor))
}

/// Whether `key` is empty or made only of `null`, as when its expression names no member of the item. All items would share it.
fn is_blank(key: &str) -> bool {
    match serde_json::from_str::<Value>(key) {
        Ok(value @ (Value::Array(_) | Value::Object(_))) => has_only_nulls(&value),
        _ => key.is_empty() || key.contains("null") && !key.replace("null", "").contains(char::is_alphanumeric),
    }
}

fn has_only_nulls(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().all(has_only_nulls),
        Value::Object(members) => members.values().all(has_only_nulls),
        other => other.is_null(),
    }
}

/// A source may write the same number as `5` and later as `5.0`. That must not make its item new.
fn drop_zero_fractions(value: &mut Value) {
    match value {
        Value::Number(number) => {
            if let Some(whole) = number.to_string().strip_suffix(".0").and_then(|digits| digits.parse::<i64>().ok()) {
                *number = whole.into();
            }
        }
        Value::Array(items) => items.iter_mut().for_each(drop_zero_fractions),
        Value::Object(members) => members.values_mut().for_each(drop_zero_fractions),
        _ => {}
    }
}

fn reason(error: KeyError) -> String {
    match error {
        KeyError::Expression { problem, .. } => problem,
        KeyError::Input(error) => error.to_string(),
        KeyError::TooLong(bytes) => {
            format!("it would have {bytes} bytes, but at most {REFERENCE_BYTES_MAX} are allowed")
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(output: &Value) -> Result<Listing, String> {
        Listing::read(output.to_string().as_bytes(), ".id", Timestamp(0))
    }

    #[test]
    fn unusable_items_are_reported_and_others_count() {
        let listing = read(&json!([{"id": 1}, {"id": 1}, {"id": 1, "a": 2}, {}, {"id": ""}, 7, {"id": "b"}])).unwrap();
        assert_eq!(listing.items.iter().map(|item| item.key.as_str()).collect::<Vec<_>>(), ["1", "b"]);
        let named = "item 3 has the same key `1` as item 1; item 4 has no key; item 5 has no key";
        assert_eq!(listing.problem, format!("4 of 7 items cannot start a job: {named}"));
        assert!(read(&json!({"rows": []})).err().unwrap().contains("not a list"));
    }

    fn keys(items: &Value, item_key: &str) -> Vec<String> {
        let listing = Listing::read(items.to_string().as_bytes(), item_key, Timestamp(0)).unwrap();
        listing.items.into_iter().map(|item| item.key).collect()
    }

    #[test]
    fn key_that_is_made_only_of_null_is_none() {
        let items = json!([{"id": 1}]);
        for item_key in ["[.ID, .modified]", "{id: .ID}", r#""\(.Id)""#, r#""\(.Id)-\(.At)""#] {
            assert!(keys(&items, item_key).is_empty(), "{item_key}");
        }
        assert_eq!(keys(&items, "[.id, .modified]"), ["[1,null]"]);
    }

    #[test]
    fn whole_item_is_a_key_of_any_length() {
        let text = "x".repeat(REFERENCE_BYTES_MAX);
        assert_eq!(keys(&json!([{"id": 1, "text": text}, {"id": 1, "text": text, "paid": true}]), ".").len(), 2);
    }

    #[test]
    fn source_may_return_a_cursor_with_its_items() {
        let listing = read(&json!({"items": [{"id": 1}], "cursor": {"after": 1}})).unwrap();
        assert_eq!((listing.items.len(), listing.cursor.as_deref()), (1, Some(r#"{"after":1}"#)));
        assert_eq!(read(&json!({"items": [], "cursor": null})).unwrap().cursor, None);
    }

    #[test]
    fn spelling_of_a_number_does_not_change_a_key() {
        let listing = read(&json!([{"id": 5.0}, {"id": [6.0, 0.5]}])).unwrap();
        assert_eq!(listing.items.iter().map(|item| item.key.as_str()).collect::<Vec<_>>(), ["5", "[6,0.5]"]);
    }

    #[test]
    fn longest_list_is_read_and_a_longer_one_is_refused() {
        let list = |length: usize| (0..length).map(|id| json!({"id": id})).collect::<Value>();
        assert_eq!(read(&list(ITEMS_MAX)).unwrap().items.len(), ITEMS_MAX);
        assert!(read(&list(ITEMS_MAX + 1)).err().unwrap().contains("at most 50000"));
    }

    #[test]
    fn only_items_that_stay_missing_are_forgotten() {
        let digest = |key: &str| Digest::of(key.as_bytes());
        let remembered = [("stays", None), ("back", Some(1)), ("leaves", None), ("recent", Some(10)), ("old", Some(9))];
        let remembered = remembered.map(|(key, missing_since_ms)| (digest(key), PolledItem { missing_since_ms }));

        let changes =
            read(&json!([{"id": "stays"}, {"id": "back"}, {"id": "new"}])).unwrap().compare(remembered.into(), 10);
        assert_eq!(changes.new.iter().map(|item| item.digest).collect::<Vec<_>>(), [digest("new")]);
        assert_eq!(changes.returned, [digest("back")]);
        assert_eq!(changes.missing, [digest("leaves")]);
        assert_eq!(changes.forgotten, [digest("old")]);
    }
}

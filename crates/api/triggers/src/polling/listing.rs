//! Reads the list that a source has returned, and compares it with the remembered items. Pure.

use std::collections::BTreeMap;

use fleet_core::limits::{INPUT_BYTES_MAX, REFERENCE_BYTES_MAX};
use fleet_core::{Digest, Timestamp};
use fleet_node::decisions::queue_key::{KeyError, QueueKey};
use fleet_store::record::poll::PolledItem;
use serde_json::Value;

/// Most items in one list.
const ITEMS_MAX: usize = 50_000;
/// Most unusable items that a report names.
const NAMED_MAX: usize = 3;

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
}

impl Listing {
    /// Reads the `output` of a source. The error says why it is of no use at all.
    pub(super) fn read(output: &[u8], item_key: &str, now: Timestamp) -> Result<Self, String> {
        let values: Vec<Value> = serde_json::from_slice(output)
            .map_err(|_| "its output is not a list; select the list with `output.as`".to_owned())?;
        if values.len() > ITEMS_MAX {
            return Err(format!("its list has {} items, but at most {ITEMS_MAX} are allowed", values.len()));
        }
        let expression = QueueKey::new(item_key).map_err(reason)?;

        let mut listing = Self::default();
        let mut positions = BTreeMap::new();
        let mut problems = Vec::new();
        for (position, value) in values.iter().enumerate() {
            match Item::read(value, &expression, now) {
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
        let mut changes = Changes { problem: self.problem, ..Changes::default() };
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
    fn read(value: &Value, expression: &QueueKey, now: Timestamp) -> Result<Self, String> {
        let json = value.to_string();
        if json.len() > INPUT_BYTES_MAX {
            return Err(format!("has more than {INPUT_BYTES_MAX} bytes"));
        }

        let mut plain = value.clone();
        drop_zero_fractions(&mut plain);
        let key = expression
            .of(plain.to_string().as_bytes(), now)
            .map_err(|error| format!("has no key: {}", reason(error)))?;
        let key = key.filter(|key| !key.is_empty()).ok_or("has no key")?;
        Ok(Self { digest: Digest::of(key.as_bytes()), key, json })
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

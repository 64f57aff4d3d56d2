//! The tool `timeZone`. Expressions cannot read the machine, so its result brings the robot's zone into the journal.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Failure;

/// The end of the year 2060.
const END: Timestamp = Timestamp::constant(2_871_763_200, 0);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Nothing {}

pub(super) fn of_robot(_: Nothing) -> Result<Value, Failure> {
    match TimeZone::try_system() {
        Ok(zone) => Ok(describe(&zone)),
        // A container without `/etc/localtime` has UTC.
        Err(_) if cfg!(unix) && std::env::var_os("TZ").is_none() => Ok(describe(&TimeZone::UTC)),
        Err(error) => Err(Failure::invalid(format!(
            "cannot find the robot's time zone: {error}; start the node with a variable such as TZ=Europe/Berlin"
        ))),
    }
}

/// `offsets` has pairs of a time in seconds since 1970 and the zone's offset from then on.
fn describe(zone: &TimeZone) -> Value {
    let first = [0, zone.to_offset(Timestamp::UNIX_EPOCH).seconds().into()];
    let changes = zone.following(Timestamp::UNIX_EPOCH).take_while(|change| change.timestamp() < END);
    let changes = changes.map(|change| [change.timestamp().as_second(), change.offset().seconds().into()]);
    let offsets: Vec<[i64; 2]> = std::iter::once(first).chain(changes).collect();
    json!({"name": zone.iana_name(), "offsets": offsets})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_have_each_clock_change_in_order() {
        let described = describe(&TimeZone::get("Australia/Sydney").unwrap());
        let offsets: Vec<[i64; 2]> = serde_json::from_value(described["offsets"].clone()).unwrap();
        assert_eq!((&described["name"], offsets[0]), (&json!("Australia/Sydney"), [0, 36_000]));
        assert!(
            offsets.is_sorted()
                && offsets.windows(2).any(|pair| pair == [[1_696_089_600, 39_600], [1_712_419_200, 36_000]])
        );
    }
}

//! Finds time zones by common spellings of their names, and converts between their local times and instants.

use std::sync::LazyLock;

use fleet_core::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, TimeZone, TimeZoneDatabase};

use crate::{ScheduleError, checked_time};

/// The zones that are part of the program.
static ZONES: LazyLock<TimeZoneDatabase> = LazyLock::new(TimeZoneDatabase::bundled);

/// The IANA name of a zone written as `Europe/Berlin`, `europe/berlin`, `Berlin`, `New York`, `UTC+2` or `+02:00`. Empty means
/// UTC.
///
/// # Errors
/// If there is no such zone, or several.
pub fn zone_name(text: &str) -> Result<String, ScheduleError> {
    Ok(find(text)?.iana_name().unwrap_or("UTC").to_owned())
}

/// `time` in `zone`, with the offset, such as `2026-03-29T03:00:00+02:00`.
///
/// # Errors
/// If there is no such zone, or the time is after the year 9999.
pub fn format(time: Timestamp, zone: &str) -> Result<String, ScheduleError> {
    let zone = find(zone)?;
    let time = checked_time(time)?;
    Ok(time.display_with_offset(zone.to_offset(time)).to_string())
}

/// The instant at which clocks in `zone` first show `local`. As for cron expressions, a time that a clock change skips means
/// the change itself. `None` at the ends of the calendar.
pub fn instant(local: DateTime, zone: &TimeZone) -> Option<jiff::Timestamp> {
    let candidates = zone.to_ambiguous_timestamp(local);
    let is_skipped = matches!(candidates.offset(), AmbiguousOffset::Gap { .. });
    let earlier = candidates.earlier().ok()?;
    if is_skipped { zone.following(earlier).next().map(|change| change.timestamp()) } else { Some(earlier) }
}

/// The zone that `text` names; see [`zone_name`].
///
/// # Errors
/// If there is no such zone, or several.
pub fn find(text: &str) -> Result<TimeZone, ScheduleError> {
    let name = text.trim().replace(' ', "_");
    if name.is_empty() || name.eq_ignore_ascii_case("z") {
        return Ok(TimeZone::UTC);
    }
    if let Some(zone) = fixed(&name).and_then(|fixed| ZONES.get(&fixed).ok()).or_else(|| ZONES.get(&name).ok()) {
        return Ok(zone);
    }
    let known = ZONES.available().map(|known| known.to_string());
    let is_city = |known: &String| known.rsplit('/').next().is_some_and(|city| city.eq_ignore_ascii_case(&name));
    let cities: Vec<String> = known.filter(is_city).collect();
    match &cities[..] {
        [city] => ZONES.get(city).map_err(|_| unknown(text)),
        [] => Err(unknown(text)),
        _ => Err(ScheduleError(format!("`{text}` is not a unique time zone; use one of {}", cities.join(", ")))),
    }
}

fn unknown(text: &str) -> ScheduleError {
    ScheduleError(format!("`{text}` is not a time zone; use an IANA name such as Europe/Berlin"))
}

/// The IANA name for a constant offset in hours. Its sign is the opposite: `Etc/GMT-2` is two hours ahead of UTC.
fn fixed(text: &str) -> Option<String> {
    let upper = text.to_ascii_uppercase();
    let offset = upper.strip_prefix("UTC").or_else(|| upper.strip_prefix("GMT")).unwrap_or(&upper);
    let (sign, hours) = match offset.split_at_checked(1)? {
        ("+", hours) => ('-', hours),
        ("-", hours) => ('+', hours),
        _ => return None,
    };
    let hours: u8 = hours.strip_suffix(":00").unwrap_or(hours).parse().ok()?;
    Some(format!("Etc/GMT{sign}{hours}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zones_are_found_by_common_spellings() {
        for (text, name) in [
            ("Europe/Berlin", "Europe/Berlin"),
            (" europe/berlin ", "Europe/Berlin"),
            ("berlin", "Europe/Berlin"),
            ("New York", "America/New_York"),
            ("America/New York", "America/New_York"),
            ("", "UTC"),
            ("utc", "UTC"),
            ("Z", "UTC"),
            ("UTC+2", "Etc/GMT-2"),
            ("gmt-5", "Etc/GMT+5"),
            ("+02:00", "Etc/GMT-2"),
        ] {
            assert_eq!(zone_name(text).as_deref(), Ok(name), "{text}");
        }
        let unknown = zone_name("Berln").unwrap_err().to_string();
        assert_eq!(unknown, "`Berln` is not a time zone; use an IANA name such as Europe/Berlin");
        let several = zone_name("Eastern").unwrap_err().to_string();
        assert!(several.contains("Canada/Eastern") && several.contains("US/Eastern"), "{several}");
        assert!(zone_name("+02:30").is_err() && zone_name("UTC+99").is_err());
    }

    #[test]
    fn local_times_follow_the_rule_for_clock_changes() {
        let zone = find("New York").unwrap();
        for (local, expected) in [
            ("2027-01-15T09:00", "2027-01-15T14:00:00Z"),
            ("2027-03-14T02:00", "2027-03-14T07:00:00Z"),
            ("2027-03-14T02:30", "2027-03-14T07:00:00Z"),
            ("2027-11-07T01:30", "2027-11-07T05:30:00Z"),
        ] {
            assert_eq!(instant(local.parse().unwrap(), &zone).unwrap().to_string(), expected, "{local}");
        }
    }

    #[test]
    fn times_have_the_offset_of_their_zone() {
        let noon = Timestamp(1_782_907_200_000); // 2026-07-01T12:00:00Z
        assert_eq!(format(noon, "Europe/Berlin").as_deref(), Ok("2026-07-01T14:00:00+02:00"));
        assert_eq!(format(noon, "UTC").as_deref(), Ok("2026-07-01T12:00:00+00:00"));
        assert!(format(Timestamp(u64::MAX), "UTC").is_err());
    }
}

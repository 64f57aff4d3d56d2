//! Reads and checks values from the command line and from files. Sizes are bounded.

use std::fs::File;
use std::io::{self, Read};
use std::time::Duration;

use fleet_core::limits::{
    CATALOG_BYTES_MAX, EVENT_BYTES_MAX, INPUT_BYTES_MAX, PRIORITY_MAX, PRIORITY_NORMAL, WORKFLOW_FILE_BYTES_MAX,
};
use fleet_core::{Clock, Error, SystemClock};
use fleet_workflow::source::{self, Position, SyntaxError};
use fleet_workflow::text;
use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use serde_json::{Map, Value};

use crate::code::CodeFile;
use crate::error::invalid;

/// The file name that means standard input.
pub(crate) const STDIN: &str = "-";

/// The bytes of a workflow file in a form that nodes of every version read; `-` is standard input.
pub(crate) fn read_workflow(file: &str) -> Result<Vec<u8>, Error> {
    if CodeFile::of(file).is_some() {
        return Err(invalid(format!("{file} is code, and this command needs a workflow in YAML or JSON")));
    }
    read_bounded(file, WORKFLOW_FILE_BYTES_MAX, "workflow").map(source::portable)
}

/// The input of a workflow: JSON text, `@FILE`, or `-`; `{}` if absent. `file` is the workflow's file, because only one
/// of them can come from standard input.
pub(crate) fn read_input(file: &str, flag: Option<&str>) -> Result<Value, Error> {
    match flag {
        None => Ok(Value::Object(Map::new())),
        Some(given) => read_flag("input", file, given),
    }
}

/// The value `given` for the flag `--{name}`, in the same forms.
pub(crate) fn read_flag(name: &str, file: &str, given: &str) -> Result<Value, Error> {
    match given {
        STDIN if file == STDIN => {
            Err(invalid(format!("the workflow and its {name} cannot both come from standard input")))
        }
        STDIN => read_json(STDIN, INPUT_BYTES_MAX, name),
        text => match text.strip_prefix('@') {
            Some(path) => read_json(path, INPUT_BYTES_MAX, name),
            None => source::read_json(text.as_bytes()).map_err(|error| {
                not_json(name, "", &error).with_next_step(format!(
                    "Quote the JSON for the shell, or read it from a file with `--{name} @{name}.json`."
                ))
            }),
        },
    }
}

/// The event in a file, JSON; `-` is standard input.
pub(crate) fn read_event(file: &str) -> Result<Map<String, Value>, Error> {
    match read_json(file, EVENT_BYTES_MAX, "event")? {
        Value::Object(event) => Ok(event),
        _ => Err(invalid(format!("the event {file} is not a JSON object"))),
    }
}

/// The JSON in a file; `-` is standard input.
pub(crate) fn read_json(path: &str, bytes_max: usize, kind_of_file: &str) -> Result<Value, Error> {
    json_in(&read_bounded(path, bytes_max, kind_of_file)?, path, kind_of_file)
}

/// The same for JSON that is stored for good. It refuses repeated names, and numbers that would be rounded.
pub(crate) fn read_whole_json(path: &str, bytes_max: usize, kind_of_file: &str) -> Result<Value, Error> {
    let bytes = read_bounded(path, bytes_max, kind_of_file)?;
    let value = json_in(&bytes, path, kind_of_file)?;
    match fleet_batch::json_losses(&text::decode(&bytes).unwrap_or_default()).first() {
        Some((item, loss)) if value.is_array() => Err(invalid(format!("item {item} of the {kind_of_file}: {loss}"))),
        Some((_, loss)) => Err(invalid(format!("the {kind_of_file}: {loss}"))),
        None => Ok(value),
    }
}

/// The same for a file that other programs will read: it must be standard JSON, without comments.
pub(crate) fn read_strict_json(path: &str, bytes_max: usize, kind_of_file: &str) -> Result<Value, Error> {
    let bytes = read_bounded(path, bytes_max, kind_of_file)?;
    json_in(&bytes, path, kind_of_file)?;
    serde_json::from_str(&text::decode(&bytes).unwrap_or_default())
        .map_err(|error| invalid(format!("the {kind_of_file} is not standard JSON: {path}: {error}")))
}

fn json_in(bytes: &[u8], path: &str, kind_of_file: &str) -> Result<Value, Error> {
    let place = if path == STDIN { "standard input" } else { path };
    // For these two, advice about the syntax of JSON would hide the cause.
    let text =
        text::decode(bytes).map_err(|error| invalid(format!("cannot read the {kind_of_file}: {place}, {error}")))?;
    if text.trim().is_empty() {
        return Err(invalid(format!("the {kind_of_file} is empty: {place}")));
    }
    source::read_json(bytes).map_err(|error| {
        not_json(kind_of_file, &format!("{place}, "), &error).with_next_step(format!(
            "The {kind_of_file} must be JSON, with names and texts in double quotes, as in `{{\"name\": \"Ada\"}}`."
        ))
    })
}

fn not_json(kind_of_file: &str, path: &str, error: &SyntaxError) -> Error {
    let Position { line, column } = error.position;
    let cause = match error.message.trim_start_matches("not valid JSON: ") {
        // The parser expects `null`, `true` or `false` because of the first letter.
        "expected ident" => "expected value",
        cause => cause,
    };
    invalid(format!("the {kind_of_file} is not JSON: {path}line {line}, column {column}: {cause}"))
}

/// The JSON text of a file that `workflow export` wrote; `-` is standard input.
pub(crate) fn read_archive(file: &str) -> Result<Vec<u8>, Error> {
    // Enough for all workflows of a full catalog, with quotes escaped for JSON.
    let bytes = read_bounded(file, usize::try_from(8 * CATALOG_BYTES_MAX).unwrap_or(usize::MAX), "archive")?;
    // PowerShell redirects to UTF-16.
    let text = text::decode(&bytes).map_err(|error| invalid(format!("the archive {file}, {error}")))?;
    Ok(text.into_owned().into_bytes())
}

/// The bytes of a file; `-` is standard input.
pub(crate) fn read_bounded(path: &str, bytes_max: usize, kind_of_file: &str) -> Result<Vec<u8>, Error> {
    let failed = |source: io::Error| {
        let if_missing = "Check the path. A relative path begins in the current directory.";
        Error::unreadable(format!("read the {kind_of_file} {path}"), source, if_missing)
    };
    let mut bytes = Vec::new();
    let limit = bytes_max as u64 + 1;
    if path == STDIN {
        io::stdin().lock().take(limit).read_to_end(&mut bytes).map_err(failed)?;
    } else {
        File::open(path).map_err(failed)?.take(limit).read_to_end(&mut bytes).map_err(failed)?;
    }
    if bytes.len() > bytes_max {
        return Err(invalid(format!("the {kind_of_file} {path} is larger than {bytes_max} bytes")));
    }
    Ok(bytes)
}

/// A duration such as `30s`, `1h 30m`, `7d` or `PT30S`. A day has 24 hours.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    fleet_core::duration::parse(text).map_err(str::to_owned)
}

/// `duration` in milliseconds, as in requests.
pub(crate) fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// A duration, where a number without a unit means seconds.
pub(crate) fn parse_seconds(text: &str) -> Result<Duration, String> {
    text.parse().map(Duration::from_secs).or_else(|_| parse_duration(text))
}

/// A time in milliseconds since 1970: with an offset, in the time zone of this machine, or a delay from now.
pub(crate) fn parse_moment(text: &str) -> Result<u64, String> {
    parse_moment_in(text, TimeZone::system())
}

/// As [`parse_moment`], but a time without an offset is in `zone`.
pub(crate) fn parse_moment_in(text: &str, zone: TimeZone) -> Result<u64, String> {
    let now = i64::try_from(SystemClock.now().0).ok().and_then(|now| Timestamp::from_millisecond(now).ok());
    moment(text.trim(), &now.unwrap_or(Timestamp::MAX).to_zoned_datetime(zone))
}

fn moment(text: &str, now: &ZonedDateTime) -> Result<u64, String> {
    // `18:00:00` is a time of day here, although it is also a way to write 18 hours.
    let delay = parse_duration(text).ok().filter(|_| !text.contains(':'));
    let at = match delay {
        Some(delay) => now.timestamp().checked_add(delay).ok(),
        // A local time would ignore a zone in brackets.
        None if text.contains('[') => {
            text.parse::<Timestamp>().or_else(|_| text.parse().map(|time: ZonedDateTime| time.timestamp())).ok()
        }
        None => {
            text.parse::<Timestamp>().ok().or_else(|| fleet_schedule::instant(local_time(text, now)?, now.time_zone()))
        }
    };
    at.and_then(|at| u64::try_from(at.as_millisecond()).ok()).ok_or_else(|| {
        "use a time such as 2026-12-24T18:00:00+01:00, \"2026-12-24 18:00\" or 18:00, or a delay such as 2h".to_owned()
    })
}

/// A date with or without a time, or a time of day, which means the next such time.
fn local_time(text: &str, now: &ZonedDateTime) -> Option<DateTime> {
    if let Ok(time) = text.parse::<DateTime>() {
        return Some(time);
    }
    if !text.contains(':') {
        return None;
    }
    let time = text.parse::<Time>().or_else(|_| format!("0{text}").parse()).ok()?;
    let today = now.date().to_datetime(time);
    if today > now.datetime() { Some(today) } else { Some(now.date().tomorrow().ok()?.to_datetime(time)) }
}

/// A number per period, such as `100/min`, `10/s` or `5/30s`.
pub(crate) fn parse_rate(text: &str) -> Result<(u32, Duration), String> {
    let usage = || "use a number and a period such as 100/min, 10/s or 5/30s".to_owned();
    let (count, period) = text.split_once('/').ok_or_else(usage)?;
    let period = match period.trim() {
        "s" | "sec" | "second" => Duration::from_secs(1),
        "m" | "min" | "minute" => Duration::from_secs(60),
        "h" | "hour" => Duration::from_secs(60 * 60),
        "d" | "day" => Duration::from_secs(24 * 60 * 60),
        other => parse_duration(other).map_err(|_| usage())?,
    };
    match count.trim().parse() {
        Ok(count) if count > 0 && !period.is_zero() => Ok((count, period)),
        _ => Err(usage()),
    }
}

/// A priority by number or name.
pub(crate) fn parse_priority(text: &str) -> Result<u32, String> {
    let number = match text {
        "low" => 5,
        "normal" => u32::from(PRIORITY_NORMAL),
        "high" => 15,
        "critical" => u32::from(PRIORITY_MAX),
        other => other.parse().unwrap_or(u32::MAX),
    };
    if number <= u32::from(PRIORITY_MAX) {
        Ok(number)
    } else {
        Err("use 0 to 20, or low, normal, high or critical".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::ErrorKind;

    use super::*;

    #[test]
    fn durations_and_priorities_are_parsed() {
        assert_eq!(parse_duration("1h30m"), Ok(Duration::from_secs(5_400)));
        assert_eq!(parse_duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(parse_duration("PT2S"), Ok(Duration::from_secs(2)));
        assert_eq!(parse_duration("7d"), Ok(Duration::from_secs(7 * 86_400)));
        assert_eq!(parse_duration("1w 1d 2h"), Ok(Duration::from_secs(8 * 86_400 + 7_200)));
        assert_eq!(parse_duration("1.5s"), Ok(Duration::from_millis(1_500)));
        for text in ["-3s", "soon", "7", "1mo", "1y"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
        assert_eq!((parse_priority("high"), parse_priority("0"), parse_priority("20")), (Ok(15), Ok(0), Ok(20)));
        assert!(parse_priority("21").is_err() && parse_priority("-1").is_err() && parse_priority("urgent").is_err());
    }

    #[test]
    fn moments_are_times_or_delays() {
        let zone = TimeZone::fixed(jiff::tz::offset(1));
        let now = "2026-12-24T17:30:00Z".parse::<Timestamp>().expect("it is valid").to_zoned_datetime(zone);
        for (text, expected) in [
            ("2h", "2026-12-24T19:30:00Z"),
            ("2026-12-25T18:00:00+02:00", "2026-12-25T16:00:00Z"),
            ("2026-12-25 18:00Z", "2026-12-25T18:00:00Z"),
            ("2026-12-25T18:00", "2026-12-25T17:00:00Z"),
            ("2026-12-25 18:00", "2026-12-25T17:00:00Z"),
            ("2026-12-25T18:00[Asia/Tokyo]", "2026-12-25T09:00:00Z"),
            ("2026-12-25", "2026-12-24T23:00:00Z"),
            ("18:45", "2026-12-24T17:45:00Z"),
            ("18:45:00", "2026-12-24T17:45:00Z"),
            ("18:30", "2026-12-25T17:30:00Z"),
            ("9:00", "2026-12-25T08:00:00Z"),
        ] {
            let expected = expected.parse::<Timestamp>().expect("it is valid").as_millisecond();
            assert_eq!(moment(text, &now), Ok(expected.unsigned_abs()), "{text}");
        }
        for text in ["", "7", "soon", "-2h", "25:00", "2026-13-01", "1969-12-31"] {
            assert!(moment(text, &now).is_err(), "{text}");
        }
    }

    #[test]
    fn rates_have_a_number_and_a_period() {
        let seconds = |count, seconds| Ok((count, Duration::from_secs(seconds)));
        assert_eq!(parse_rate("100/min"), seconds(100, 60));
        assert_eq!(parse_rate("10 / s"), seconds(10, 1));
        assert_eq!(parse_rate("5/30s"), seconds(5, 30));
        for text in ["", "5", "0/s", "-1/s", "5/", "5/0s", "x/min"] {
            assert!(parse_rate(text).is_err(), "{text}");
        }
        assert_eq!(parse_seconds("90"), Ok(Duration::from_secs(90)));
        assert_eq!(parse_seconds("90ms"), Ok(Duration::from_millis(90)));
    }

    #[test]
    fn input_is_read_from_text_or_file() {
        assert_eq!(read_input("f", None).unwrap(), serde_json::json!({}));
        assert_eq!(read_input("f", Some("[1]")).unwrap(), serde_json::json!([1]));
        assert_eq!(read_input("f", Some("{a:1}")).unwrap_err().kind, ErrorKind::InvalidInput);
        assert_eq!(read_input("f", Some("@/nowhere/x")).unwrap_err().kind, ErrorKind::NotFound);
        assert_eq!(read_input("-", Some("-")).unwrap_err().kind, ErrorKind::InvalidInput);
    }

    #[test]
    fn files_are_read_as_editors_and_shells_save_them() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("saved").display().to_string();
        let utf16 =
            |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
        for bytes in [utf16("{\"a\": \"é\"}\r\n"), "\u{feff}{\"a\": \"é\",} // x".as_bytes().to_vec()] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(read_input("f", Some(&format!("@{path}"))).unwrap(), serde_json::json!({"a": "é"}));
            assert_eq!(read_event(&path).unwrap()["a"], "é");
        }
        std::fs::write(&path, b"{\n \"a\": \"caf\xe9\"}").unwrap();
        let error = read_input("f", Some(&format!("@{path}"))).unwrap_err();
        assert!(error.message.contains("line 2, column 11") && error.message.contains("UTF-8"), "{}", error.message);
        assert_eq!(error.next_step, None, "the message has the correction");
        std::fs::write(&path, "\u{feff}\r\n").unwrap();
        let error = read_input("f", Some(&format!("@{path}"))).unwrap_err();
        assert_eq!((error.message, error.next_step), (format!("the input is empty: {path}"), None));
        std::fs::write(&path, "name: Ada\n").unwrap();
        let error = read_input("f", Some(&format!("@{path}"))).unwrap_err();
        assert!(error.message.starts_with(&format!("the input is not JSON: {path}, line 1, column ")), "{error}");
        assert!(error.message.ends_with(": expected value"), "{error}");
        assert!(error.next_step.unwrap_or_default().starts_with("The input must be JSON, "));
        std::fs::write(&path, utf16("a: 1\n")).unwrap();
        assert_eq!((read_workflow(&path).unwrap(), read_archive(&path).unwrap()), (b"a: 1\n".into(), b"a: 1\n".into()));
    }
}

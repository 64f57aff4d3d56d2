//! Dates and times. Every job starts at 2023-11-14T22:13:20Z, on a robot in UTC unless the test has another zone.

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::Outcome;
use serde_json::{Value, json};

use super::check;
use crate::casare::{python, single};
use crate::driver::{self, Run};

#[test]
fn current_time_is_that_of_the_journal() {
    check(
        r#"
        ["GetCurrentDateTime", {}, {"datetime": "2023-11-14T22:13:20", "timestamp": 1700000000, "day_of_week": "Tuesday"}]
        ["GetCurrentDateTime", {"format": "%d.%m.%y"}, {"datetime": "14.11.23", "year": 2023, "month": 11, "second": 20}]
        ["GetCurrentDateTime", {"timezone": "UTC"}, {"datetime": "2023-11-14T22:13:20+00:00"}]
        ["GetCurrentDateTime", {"timezone": "Asia/Kolkata"}, {"datetime": "2023-11-15T03:43:20+05:30", "timestamp": 1700000000}]
        ["GetCurrentDateTime", {"timezone": "America/New_York", "format": "%H %z"}, {"datetime": "17 -0500", "hour": 17}]
        ["GetCurrentDateTime", {"timezone": "Australia/Sydney"}, {"hour": 9, "day": 15, "day_of_week": "Wednesday"}]
        ["GetCurrentDateTime", {"timezone": "Mars/Olympus"}, "is not a time zone"]
        ["GetTimestamp", {}, {"timestamp": 1700000000}]
        ["GetTimestamp", {"milliseconds": true}, {"timestamp": 1700000000000}]
        "#,
    );
}

#[test]
fn times_are_formatted_with_the_codes_of_python() {
    check(
        r#"
        ["FormatDateTime", {"datetime": 86400.5}, {"result": "1970-01-02 00:00:00"}]
        ["FormatDateTime", {"datetime": "2024-03-05T14:07:09.25", "format": "%f|%z|%%f|%j"}, {"result": "250000||%f|065"}]
        ["FormatDateTime", {"datetime": "2024-03-05 14:07", "format": "%a %B %-d %I%p"}, {"result": "Tue March 5 02PM"}]
        ["FormatDateTime", {"datetime": "2024-03-05T14:07:09Z", "format": "%c %Z"}, {"result": "Tue Mar  5 14:07:09 2024 UTC"}]
        ["FormatDateTime", {"datetime": "03/05/24", "input_format": "%m/%d/%y", "format": "%F"}, {"result": "2024-03-05"}]
        ["FormatDateTime", {"datetime": "soon"}, "\"soon\" is not a date"]
        ["FormatDateTime", {}, "`datetime` is missing"]
        "#,
    );
}

#[test]
fn times_are_read_in_common_spellings() {
    check(
        r#"
        ["ParseDateTime", {"datetime_string": "2024-02-29"}, {"iso_format": "2024-02-29T00:00:00", "success": true, "day": 29}]
        ["ParseDateTime", {"datetime_string": "20240229"}, {"month": 2, "day": 29}]
        ["ParseDateTime", {"datetime_string": "05/03/2024 08:09:10"}, {"iso_format": "2024-03-05T08:09:10"}]
        ["ParseDateTime", {"datetime_string": "3/25/2024"}, {"month": 3, "day": 25}]
        ["ParseDateTime", {"datetime_string": "1970-01-01T00:00:00.5-01:30"}, {"timestamp": 5400.5, "hour": 0}]
        ["ParseDateTime", {"datetime_string": "1969-12-31T23:59:59.000001+0200"}, {"iso_format": "1969-12-31T23:59:59.000001+02:00"}]
        ["ParseDateTime", {"datetime_string": "May 5, 2024 (12:30 am)", "format": "%B %d, %Y (%I:%M %p)"}, {"month": 5, "hour": 0}]
        ["ParseDateTime", {"datetime_string": "1:05PM", "format": "%I:%M%p"}, {"iso_format": "1900-01-01T13:05:00"}]
        ["ParseDateTime", {"datetime_string": "2023-02-29"}, "is not a date"]
        ["ParseDateTime", {"datetime_string": "Foo 2024", "format": "%b %Y"}, "is not a date in the format %b %Y"]
        ["ParseDateTime", {"datetime_string": "1", "format": "%U"}, "%U is not supported"]
        "#,
    );
}

#[test]
fn times_are_added_and_compared() {
    check(
        r#"
        ["DateTimeAdd", {"datetime": "2024-02-28T23:00:00+01:00", "hours": "2"}, {"result": "2024-02-29T01:00:00+01:00"}]
        ["DateTimeAdd", {"datetime": "2024-01-01", "years": 1, "months": 1, "weeks": -1}, {"result": "2025-01-23T00:00:00"}]
        ["DateTimeAdd", {"days": 1, "minutes": 1, "seconds": -1}, {"timestamp": 1700086459}]
        ["DateTimeAdd", {"days": "many"}, "is not a number"]
        ["DateTimeDiff", {"datetime_1": 0, "datetime_2": 93784}, {"days": 1, "hours": 2, "minutes": 3, "seconds": 4}]
        ["DateTimeDiff", {"datetime_1": "2024-01-02 12:00", "datetime_2": "2024-01-01"}, {"total_days": -1.5, "days": -1, "hours": 12}]
        ["DateTimeDiff", {"datetime_1": 0}, "`datetime_2` is missing"]
        ["DateTimeCompare", {"datetime_1": "2024-01-01T01:00+01:00", "datetime_2": "2024-01-01T00:00Z"}, {"is_equal": true}]
        ["DateTimeCompare", {"datetime_1": 1, "datetime_2": 2}, {"is_before": true, "is_after": false, "comparison": -1}]
        ["DateTimeCompare", {"datetime_1": 1, "datetime_2": [2]}, "is not a date"]
        "#,
    );
}

/// Runs one node on a robot in Sydney, whose clocks went forward on 1 October 2023 and back on 7 April 2024.
fn in_sydney(node_type: &str, config: &Value, port: &str) -> Run {
    let zone = json!({"offsets": [[0, 36_000], [1_696_089_600, 39_600], [1_712_419_200, 36_000]]});
    let script = |effect: &Effect| matches!(effect, Effect::Tool(_)).then(|| Outcome::Ok(zone.clone()));
    driver::run_with(&single(node_type, config, &[port]), &json!({}), &[], script)
}

#[test]
fn local_times_are_those_of_python_on_the_robot() {
    let parsed = |text: &str| json!(["ParseDateTime", {"datetime_string": text}, "timestamp", format!("int(D.fromisoformat('{text}').timestamp())")]);
    let cases = json!([
        ["GetCurrentDateTime", {}, "datetime", "now.isoformat()"],
        ["GetCurrentDateTime", {}, "timestamp", "int(now.timestamp())"],
        ["SetVariable", {"variable_name": "a", "value": "{{$currentDate}} {{$currentTime}}"}, "value", "str(now)"],
        ["SetVariable", {"variable_name": "a", "value": "@{today()}"}, "value", "str(now.date())"],
        ["FormatDateTime", {"datetime": 1_712_419_200}, "result", "str(D.fromtimestamp(1712419200))"],
        ["DateTimeAdd", {"days": 200}, "result", "(now + timedelta(200)).isoformat()"],
        ["DateTimeAdd", {"days": 200}, "timestamp", "int((now + timedelta(200)).timestamp())"],
        parsed("2023-10-01T02:30"), parsed("2023-10-01T03:00"), parsed("2024-04-07T02:30"), parsed("2024-04-07T03:00"),
        parsed("2024-01-01T00:00+01:00"),
    ]);
    let code = "import os, time; from datetime import datetime as D, timedelta
os.environ['TZ'] = 'AEST-10AEDT,M10.1.0,M4.1.0/3'; time.tzset(); now = D.fromtimestamp(1700000000)
result = [eval(case[3]) for case in data]";
    let expected = python(code, &cases);
    for (index, case) in cases.as_array().expect("cases").iter().enumerate() {
        let [node_type, port] = [0, 2].map(|at| case[at].as_str().expect("a name"));
        assert_eq!(in_sydney(node_type, &case[1], port).output()[port], expected[index], "{case}");
    }
}

#[test]
fn file_without_local_times_asks_for_no_zone() {
    for (node_type, config, port) in [
        ("GetCurrentDateTime", json!({"timezone": "Asia/Tokyo"}), "datetime"),
        ("GetTimestamp", json!({}), "timestamp"),
        ("ParseDateTime", json!({"datetime_string": "{{$timestamp}}", "format": "%Y%f"}), "year"),
        ("DateTimeAdd", json!({"datetime": "2024-01-01", "days": 1}), "result"),
    ] {
        let run = in_sydney(node_type, &config, port);
        assert!(run.result.is_ok() && run.effects.is_empty(), "{run:?}");
    }
}

#[test]
fn local_time_is_not_compared_with_an_offset() {
    check(
        r#"["DateTimeDiff", {"datetime_1": "2024-01-01", "datetime_2": "2024-01-01T00:00Z"}, "only one of the two"]"#,
    );
}

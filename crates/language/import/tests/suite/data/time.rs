//! Dates and times. Every job starts at 2023-11-14T22:13:20Z.

use super::check;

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

//! Dates and times. The current time is that of the journal, and a time without an offset is that of the robot.

use jiff::Timestamp;
use jiff::tz::TimeZoneDatabase;
use serde_json::{Value, json};

use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("GetCurrentDateTimeNode", current),
    ("GetTimestampNode", timestamp),
    ("FormatDateTimeNode", format),
    ("ParseDateTimeNode", parse),
    ("DateTimeAddNode", add),
    ("DateTimeDiffNode", difference),
    ("DateTimeCompareNode", compare),
];

/// Expressions cannot read time zones, so a workflow contains the offsets of its zone from 2020 to 2060.
const ZONE_START: Timestamp = Timestamp::constant(1_577_836_800, 0);
const ZONE_END: Timestamp = Timestamp::constant(2_871_763_200, 0);

/// The members of the result of `time_ports`.
const TIME_PORTS: &str = "timestamp day_of_week year month day hour minute second";

const DAY_SECONDS: u32 = 24 * 60 * 60;

/// As in the original, a month has 30 days and a year 365.
const UNITS: [(&str, u32); 7] = [
    ("years", 365 * DAY_SECONDS),
    ("months", 30 * DAY_SECONDS),
    ("weeks", 7 * DAY_SECONDS),
    ("days", DAY_SECONDS),
    ("hours", 60 * 60),
    ("minutes", 60),
    ("seconds", 1),
];

/// Pairs of a time in seconds and the zone's offset from then on.
fn offsets(name: &str) -> Result<Value, String> {
    let unknown = |_| format!("`{name}` is not a time zone; write it like Europe/Berlin");
    let zone = TimeZoneDatabase::bundled().get(name).map_err(unknown)?;
    let changes = zone.following(ZONE_START).take_while(|change| change.timestamp() < ZONE_END);
    let changes = changes.map(|change| json!([change.timestamp().as_second(), change.offset().seconds()]));
    Ok(std::iter::once(json!([0, zone.to_offset(ZONE_START).seconds()])).chain(changes).collect())
}

fn current(node: &Node<'_>) -> Outcome {
    let text =
        node.given("format").map_or_else(|| "iso_text".to_owned(), |format| format!("time_text({})", format.text()));
    let program = match node.choice("timezone", "local")?.as_str() {
        "local" => format!("now | local_time | time_ports + {{timestamp: now, datetime: {text}}}"),
        name => format!("now | time_of_seconds | time_in_zone({}) | time_ports + {{datetime: {text}}}", offsets(name)?),
    };
    let step = Step::object(program).members("datetime").members(TIME_PORTS);
    Ok(step.alias("result", "datetime").alias("formatted", "datetime"))
}

fn timestamp(node: &Node<'_>) -> Outcome {
    let program = if node.is_set("milliseconds", false)? { "now * 1000 | round" } else { "now" };
    Ok(Step::value("timestamp", program))
}

/// A value as a time. Only a timestamp needs the robot's zone.
fn moment(value: &Expr) -> Expr {
    let is_date = value.constant().and_then(Value::as_str).is_some_and(|text| text.trim().parse::<f64>().is_err());
    value.pipe(if is_date { "as_time" } else { "as_moment" })
}

/// A value as a time in the format of the parameter `format`, if there is one.
fn in_format(node: &Node<'_>, value: &Expr, format: &str) -> Option<Expr> {
    node.given(format).map(|format| value.pipe(format!("time_in_format({})", format.text())))
}

fn format(node: &Node<'_>) -> Outcome {
    let format = node.given("format output_format").map_or_else(|| "%Y-%m-%d %H:%M:%S".into(), Expr::text);
    let value = node.required("datetime date")?;
    let time = in_format(node, &value, "input_format").unwrap_or_else(|| moment(&value));
    Ok(Step::value("result", format!("{time} | time_text({format})")))
}

fn parse(node: &Node<'_>) -> Outcome {
    let value = node.required("datetime_string datetime text")?;
    let time = in_format(node, &value, "format").unwrap_or_else(|| value.pipe("as_time"));
    let step = Step::object(format!("{time} | time_ports + {{iso_format: iso_text, success: true}} | del(.timestamp)"));
    Ok(step.members("iso_format").members(TIME_PORTS).derived("timestamp", ".iso_format | as_time | local_seconds"))
}

fn add(node: &Node<'_>) -> Outcome {
    let start = match node.given("datetime date") {
        Some(start) if start.constant().is_some() => start,
        Some(start) => start.pipe(". // now"),
        None => Expr::jq("now"),
    };
    let units = UNITS.iter().filter_map(|(name, seconds)| Some(format!("{} * {seconds}", node.given(name)?.number())));
    let seconds = units.collect::<Vec<_>>().join(", ");
    let later = moment(&start).pipe(format!(".wall += (([0] + [{seconds}] | add) * 1000000 | round)"));
    let step = Step::object(format!("{later} | {{result: iso_text}}"));
    Ok(step.members("result timestamp").derived("timestamp", ".result | as_time | local_seconds"))
}

fn between(node: &Node<'_>) -> Result<String, String> {
    let first = moment(&node.required("datetime_1 datetime1 start")?);
    let second = moment(&node.required("datetime_2 datetime2 end")?);
    Ok(format!("{first} | time_difference({second})"))
}

fn difference(node: &Node<'_>) -> Outcome {
    Ok(Step::object(between(node)?)
        .members("total_seconds total_minutes total_hours total_days days hours minutes seconds"))
}

fn compare(node: &Node<'_>) -> Outcome {
    let ports = "{is_before: (. > 0), is_after: (. < 0), is_equal: (. == 0),
  comparison: (if . > 0 then -1 elif . < 0 then 1 else 0 end)}";
    Ok(Step::object(format!("{} | .total_seconds | {ports}", between(node)?))
        .members("is_before is_after is_equal comparison"))
}

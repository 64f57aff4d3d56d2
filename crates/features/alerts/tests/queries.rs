//! Expressions give the results of Prometheus, or an error that names the cause.

use std::collections::BTreeMap;

use fleet_alerts::query::Query;
use fleet_alerts::series::History;

use crate::{samples, second};

/// The result as `LABEL VALUES=VALUE`, after a counter that restarts has grown by 90 in a minute.
fn result(text: &str) -> String {
    let query = Query::parse(text).unwrap_or_else(|why| panic!("{text}: {why}"));
    let (mut history, mut ranges) = (History::default(), BTreeMap::new());
    query.add_ranges(&mut ranges);
    let gauges = r#"used{node="a",disk="x"} 10
used{node="a",disk="y"} 30
used{node="b",disk="x"} 50
size{node="a",disk="x"} 100
size{node="b",disk="x"} 200
busy{node="b"} 1
odd{text="a \"b\", {c}\\"} -2.5e1"#;
    history.record(second(0), samples("gone 1\ncalls 0"), &ranges);
    for (at, calls) in [(60, 100), (90, 160), (120, 30)] {
        history.record(second(at), samples(&format!("{gauges}\ncalls {calls}")), &ranges);
    }
    let series = query.evaluate(&history).into_iter();
    series
        .map(|(labels, value)| format!("{}={value}", labels.into_values().collect::<String>()))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn expressions_have_the_results_of_prometheus() {
    for (text, expected) in [
        ("used > 10", "xb=50 ya=30"),
        ("40 < used", "xb=50"),
        (r#"used{node="a", disk!='x',}"#, "ya=30"),
        (r#"used{node=~"b|c"} # a comment"#, "xb=50"),
        (r#"used{node=~""}"#, ""),
        (r#"used{disk!~"x"}"#, "ya=30"),
        ("used / size * 100 >= 25", "xb=25"),
        ("busy + 2 * 3 - 4 - 1", "b=2"),
        ("-busy * (1 + 1e-1 * 10) % 3", "b=-2"),
        ("sum by (node) (used)", "a=40 b=50"),
        ("AVG(used) WITHOUT (node)", "x=30 y=30"),
        ("max(used) - min(used) + count(used)", "=43"),
        ("used and size", "xa=10 xb=50"),
        ("used unless on (node) busy", "xa=10 ya=30"),
        ("used > 40 or size", "xb=50 xa=100"),
        ("busy or used > 20 and size", "b=1 xb=50"),
        ("size / ignoring (disk) busy", "b=200"),
        ("increase(calls[1m])", "=90"),
        ("rate(calls[1m])", "=1.5"),
        ("increase(calls[2m])", "=190"),
        ("rate(calls[10s])", ""),
        ("gone", ""),
        ("absent(gone) + vector(1)", "=2"),
        ("absent(busy)", ""),
        (r#"absent(busy{node="z"})"#, "z=1"),
        (r#"absent((used{node="z", disk=~"x", rack!="r", site=""}))"#, "z=1"),
        (r#"absent(used{node="y", node="z", disk="x"})"#, "x=1"),
        (r#"absent(sum(busy{node="z"}))"#, "=1"),
        ("abs(odd)", r#"a "b", {c}\=25"#),
    ] {
        assert_eq!(result(text), expected, "{text}");
    }
}

#[test]
fn other_expressions_are_refused_with_the_reason() {
    let deep = format!("{}up{}", "(".repeat(5_000), ")".repeat(5_000));
    for (text, part) in [
        ("", "found the end"),
        ("up ==", "found the end"),
        ("up = 0", "expected an operator, found `=`"),
        ("1 + 1", "names no metric"),
        ("histogram_quantile(0.9, a)", "`histogram_quantile` is not supported"),
        ("up offset 5m", "`offset` is not supported"),
        ("up > bool 1", "`bool` is not supported"),
        ("up ^ 2", "`^` is not supported"),
        ("up ≥ 2", "`≥` is not supported"),
        ("up[5m]", "only `rate` and `increase`"),
        ("rate(up)", "needs a metric with a range"),
        ("rate(up[5])", "not a duration"),
        ("rate(up[2h])", "at most 1h"),
        ("up{node=a}", "text in quotes"),
        ("up{node=\"a}", "no closing quote"),
        ("up{node=~\"(\"}", "regular expression"),
        ("up and 1", "metrics on both sides"),
        ("sum(up", "expected `)`"),
        (deep.as_str(), "more than 200"),
    ] {
        let why = Query::parse(text).expect_err(part).to_string();
        assert!(why.contains(part), "{part}: {why}");
    }
}

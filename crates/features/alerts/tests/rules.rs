//! Files of rules.

use std::time::Duration;

use fleet_alerts::labels::Labels;
use fleet_alerts::notice::Severity;
use fleet_alerts::rule::{combine, parse_file};
use fleet_core::Timestamp;

use crate::one_rule;

const FILE: &str = "groups:
  - name: containers
    interval: 30s
    labels: { team: ops }
    rules:
      - alert: ContainerDown
        expr: |
          up == 0
        for: 1h30m
        labels: { severity: P1, tier: 1 }
        annotations:
          summary: 'Container {{ $labels.instance }} is down'
          runbook_url: '{{ anything }}'
";

#[test]
fn encodings_and_line_ends_give_the_same_rules() {
    let read = |bytes: &[u8]| parse_file("f", bytes, &mut Vec::new());
    let rules = read(FILE.as_bytes());
    assert_eq!((rules[0].delay, rules[0].severity()), (Duration::from_secs(5_400), Severity::Critical));
    let alert = rules[0].alert(&[("instance".to_owned(), "a".to_owned())].into(), 0.0, Timestamp(1));
    assert_eq!(
        (alert.summary.as_str(), &*alert.labels["team"], &*alert.labels["tier"]),
        ("Container a is down", "ops", "1")
    );
    let windows = format!("\u{feff}{}", FILE.replace('\n', "\r\n"));
    assert_eq!(read(windows.as_bytes()), rules);
    assert_eq!(read(&windows.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()), rules);
}

#[test]
fn all_mistakes_are_reported_with_their_place() {
    let file = "groups: [{rules: [{alert: A, expr: up, fro: 1m}, {alert: B, expr: up, for: 5}, {record: c, expr: up},
        {alert: D, expr: up, labels: {v: '{{ $value }}'}}, {alert: E, expr: up, annotations: {summary: '{{ if x }}'}},
        {alert: F}, {alert: Good, expr: up}]}, {name: empty}]";
    let mut problems = Vec::new();
    assert_eq!(parse_file("f", file.as_bytes(), &mut problems).len(), 1);
    for other in ["", "groups: ["] {
        parse_file("other", other.as_bytes(), &mut problems);
    }
    let expected = [
        "f: groups[0].rules[0] (A): unknown field `fro`",
        "(B): for: `5` is not a duration",
        "rules[2]: recording rules",
        "(D): labels.v: `$value`",
        "(E): annotations.summary: `{{ if x }}` is not supported",
        "(F): missing field `expr`",
        "groups[1]: expected a list `rules`",
        "other: ",
        "other: ",
    ];
    assert_eq!(problems.len(), expected.len(), "{problems:#?}");
    for (problem, part) in problems.iter().zip(expected) {
        assert!(problem.contains(part), "{part}: {problem}");
    }
}

#[test]
fn own_rules_replace_and_disable_built_in_ones() {
    let mut problems = Vec::new();
    let rules =
        combine(one_rule("alert: ServiceDown, expr: up"), &["QueueBackup", "Typo"].map(str::to_owned), &mut problems);
    let sources =
        |name: &str| rules.iter().filter(|rule| rule.name == name).map(|rule| &*rule.source).collect::<String>();
    assert_eq!(["ServiceDown", "QueueBackup", "RobotOffline"].map(sources), ["test", "", "built in"]);
    assert!(problems.len() == 1 && problems[0].contains("`Typo`"), "{problems:?}");
}

#[test]
fn values_are_written_for_people() {
    for (template, value, expected) in [
        ("{{$value}}", 100.0, "100"),
        ("{{ .Value | humanize }}", 91.256, "91.26"),
        ("{{ $value }}", 0.0, "0"),
        ("{{ $value | printf \"%.1f\" }}", 3.0, "3.0"),
        ("{{ $value | humanizePercentage }}", 0.125, "12.5%"),
        ("{{ $value | humanizeDuration }}", 7_200.0, "2 h"),
        ("a{{ $labels.missing }}b", 1.0, "ab"),
    ] {
        let rules = one_rule(&format!("alert: A, expr: up, annotations: {{summary: '{template}'}}"));
        assert_eq!(rules[0].alert(&Labels::new(), value, Timestamp(1)).summary, expected);
    }
}

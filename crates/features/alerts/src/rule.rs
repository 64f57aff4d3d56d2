//! Rules, and their files in the format of Prometheus. Pure.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use fleet_core::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use crate::alert::Alert;
use crate::labels::{ALERT_NAME, Labels, SEVERITY, is_name};
use crate::limits::{LABELS_MAX, NAME_BYTES_MAX, RULES_MAX, TEXT_BYTES_MAX, TITLE_BYTES_MAX};
use crate::notice::Severity;
use crate::query::{Query, parse_duration};
use crate::template::Template;
use crate::text::{bounded, line};

/// The built-in rules, and their problems. A node reads its settings several times.
static BUILT_IN: LazyLock<(Vec<Rule>, Vec<String>)> = LazyLock::new(|| {
    let mut problems = Vec::new();
    (parse_file("built in", include_bytes!("../../../../config/alerts.yaml"), &mut problems), problems)
});

/// A condition that fires an alert for each of its series.
#[derive(Clone, Debug, PartialEq)]
pub struct Rule {
    /// The name of its alerts.
    pub name: String,
    /// Its file.
    pub source: String,
    /// The expression as it was written.
    pub expr: String,
    /// The expression.
    pub query: Query,
    /// `for`: how long the expression must hold.
    pub delay: Duration,
    /// `keep_firing_for`: how long an alert still fires after that.
    pub keep_firing: Duration,
    labels: BTreeMap<String, Template>,
    summary: Template,
    description: Template,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenRule {
    alert: String,
    expr: String,
    #[serde(rename = "for")]
    delay: Option<Value>,
    keep_firing_for: Option<Value>,
    labels: Option<BTreeMap<String, Value>>,
    annotations: Option<BTreeMap<String, Value>>,
}

impl Rule {
    /// The severity of its alerts.
    pub fn severity(&self) -> Severity {
        Severity::of_label(&self.labels.get(SEVERITY).map(|text| text.render(&Labels::new(), 0.0)).unwrap_or_default())
    }

    /// The alert for one result of the expression.
    pub fn alert(&self, series: &Labels, value: f64, since: Timestamp) -> Alert {
        let own = self.labels.iter().map(|(name, text)| (name.clone(), text.render(series, value)));
        let mut labels: Labels = series.clone().into_iter().take(LABELS_MAX).chain(own).collect();
        labels.insert(ALERT_NAME.to_owned(), self.name.clone());
        labels.values_mut().for_each(|value| *value = line(value, NAME_BYTES_MAX));
        let summary = line(&self.summary.render(series, value), TITLE_BYTES_MAX);
        Alert {
            labels,
            summary: if summary.is_empty() { line(&self.expr, TITLE_BYTES_MAX) } else { summary },
            description: bounded(&self.description.render(series, value), TEXT_BYTES_MAX),
            since,
        }
    }

    fn read(source: &str, group: &Value, rule: &Value) -> Result<Self, String> {
        if rule.get("record").is_some() {
            return Err("recording rules are not supported; write the expression into the alert".to_owned());
        }
        let written = WrittenRule::deserialize(rule).map_err(|error| error.to_string())?;
        if written.alert.is_empty() || line(&written.alert, NAME_BYTES_MAX) != written.alert {
            return Err(format!("alert: a name is one line of 1 to {NAME_BYTES_MAX} bytes"));
        }
        let of_group = group["labels"].as_object().cloned().unwrap_or_default();
        let mut labels = BTreeMap::new();
        for (name, value) in of_group.into_iter().chain(written.labels.unwrap_or_default()) {
            let template = Template::parse(&text_of(&value)).map_err(|why| format!("labels.{name}: {why}"))?;
            if template.uses_value() {
                return Err(format!("labels.{name}: `$value` would make each value a new alert; use an annotation"));
            }
            if !is_name(&name) || name.len() > NAME_BYTES_MAX / 2 || labels.len() == LABELS_MAX {
                return Err(format!("labels.{name}: a rule has at most {LABELS_MAX} short names of a-z, 0-9 and _"));
            }
            labels.insert(name, template);
        }
        let annotations = written.annotations.unwrap_or_default();
        let annotation = |name: &str| {
            let text = annotations.get(name).map(text_of).unwrap_or_default();
            Template::parse(&text).map_err(|why| format!("annotations.{name}: {why}"))
        };
        let duration = |name: &str, value: Option<Value>| {
            parse_duration(&value.as_ref().map(text_of).unwrap_or_default()).map_err(|why| format!("{name}: {why}"))
        };
        Ok(Self {
            query: Query::parse(&written.expr).map_err(|why| format!("expr: {why}"))?,
            delay: duration("for", written.delay)?,
            keep_firing: duration("keep_firing_for", written.keep_firing_for)?,
            summary: annotation("summary")?,
            description: annotation("description")?,
            name: written.alert,
            source: source.to_owned(),
            expr: written.expr.trim().to_owned(),
            labels,
        })
    }
}

fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// The valid rules of the file called `source`. Adds each mistake to `problems`.
pub fn parse_file(source: &str, bytes: &[u8], problems: &mut Vec<String>) -> Vec<Rule> {
    let groups = read_groups(bytes).unwrap_or_else(|why| {
        problems.push(format!("{source}: {why}"));
        Vec::new()
    });
    let mut rules = Vec::new();
    for (index, group) in groups.iter().enumerate() {
        let Some(written) = group["rules"].as_array() else {
            problems.push(format!("{source}: groups[{index}]: expected a list `rules`"));
            continue;
        };
        for (position, rule) in written.iter().enumerate() {
            let name = rule["alert"].as_str().map(|name| format!(" ({})", line(name, NAME_BYTES_MAX)));
            let place = format!("{source}: groups[{index}].rules[{position}]{}", name.unwrap_or_default());
            match Rule::read(source, group, rule) {
                Ok(rule) => rules.push(rule),
                Err(why) => problems.push(format!("{place}: {why}")),
            }
        }
    }
    rules
}

fn read_groups(bytes: &[u8]) -> Result<Vec<Value>, String> {
    let text = fleet_core::text::decode(bytes).map_err(|error| error.to_string())?;
    let file: Value = serde_saphyr::from_str(&text).map_err(|error| error.without_snippet().to_string())?;
    file["groups"].as_array().cloned().ok_or_else(|| "expected a list `groups`".to_owned())
}

/// The built-in rules that `own` does not replace, and `own`; both without the `disabled` ones.
pub fn combine(own: Vec<Rule>, disabled: &[String], problems: &mut Vec<String>) -> Vec<Rule> {
    let (mut rules, built_in_problems) = BUILT_IN.clone();
    problems.extend(built_in_problems);
    rules.retain(|rule| own.iter().all(|other| other.name != rule.name));
    rules.extend(own);
    for name in disabled.iter().filter(|name| rules.iter().all(|rule| rule.name != **name)) {
        problems.push(format!("no rule is called `{name}`; `fleetctl alert rules` lists them"));
    }
    rules.retain(|rule| !disabled.contains(&rule.name));
    if rules.len() > RULES_MAX {
        problems.push(format!("there are {} rules; the limit is {RULES_MAX}", rules.len()));
    }
    rules
}

/// The metrics that `rules` use, each with the longest time that is needed of it.
pub fn ranges(rules: &[Rule]) -> BTreeMap<String, Duration> {
    let mut ranges = BTreeMap::new();
    rules.iter().for_each(|rule| rule.query.add_ranges(&mut ranges));
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manual_lists_the_critical_alerts_first() {
        let manual = include_str!("../../../../docs/operations/alerts.md");
        let (_, section) = manual.split_once("The first six alerts are critical").unwrap();
        let rows: Vec<&str> =
            section.lines().skip_while(|row| !row.starts_with("| `")).take_while(|row| row.starts_with('|')).collect();
        assert!(rows.len() > 6);

        for rule in &BUILT_IN.0 {
            if let Some(position) = rows.iter().position(|row| row.contains(&format!("`{}`", rule.name))) {
                assert_eq!(rule.severity() == Severity::Critical, position < 6, "{}", rule.name);
            }
        }
    }
}

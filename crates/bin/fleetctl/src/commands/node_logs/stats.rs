//! `logs stats`: counts the lines of all nodes by their error, workflow, task or node.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Args, ValueEnum};
use fleet_operations::output::time;
use fleet_protocol::node_logs::{LINES_MAX, Search};
use fleet_protocol::pb::v1;
use serde::Serialize;

use super::printing::Printer;
use super::{next, parse_since};
use crate::error::Failure;
use crate::render;
use crate::session::Session;
use crate::table::Column;

const COLUMNS: [Column; 4] =
    [Column::whole("COUNT"), Column::name("NAME"), Column::whole("LAST UTC").hidden(1), Column::text("LAST LINE")];

/// Flags of `logs stats`.
#[derive(Args, Debug)]
pub(super) struct Flags {
    /// What to count
    #[arg(long, value_enum, default_value_t = By::Error)]
    by: By,
    /// This level and more severe ones
    #[arg(long, default_value = "error")]
    level: String,
    /// Only lines of the last period, or since a time
    #[arg(long, value_parser = parse_since, value_name = "DURATION|TIME", default_value = "1d")]
    since: u64,
    /// Only lines that match this regular expression; case does not matter
    #[arg(long, value_name = "PATTERN", allow_hyphen_values = true)]
    grep: Option<String>,
    /// Only this site [default: all sites]
    #[arg(long)]
    site: Option<String>,
}

/// What lines are grouped by.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum By {
    /// The type of a job's error; for other lines, their message
    Error,
    /// The workflow of a job
    Workflow,
    /// The workflow and the task of a job
    Task,
    /// The robot of a job; for other lines, the node that wrote them
    Node,
}

/// Lines with the same name.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Group {
    name: String,
    count: u64,
    last_at: Option<String>,
    last_line: String,
}

/// The result with `-o json`.
#[derive(Serialize)]
struct Counted {
    groups: Vec<Group>,
    /// Whether lines are missing: older ones, or those of a node.
    partial: bool,
}

pub(super) async fn run(session: &Session, Flags { by, level, since, grep, site }: Flags) -> Result<(), Failure> {
    let grep = grep.unwrap_or_default();
    let request = v1::ListNodeLogsRequest { level, grep, since_ms: since, limit: LINES_MAX, ..Default::default() };
    let found = session.call(next(session, site.as_deref(), &mut Search::new(request))).await?;
    let mut printer = Printer::new(session.format, &found);
    let mut notes: Vec<String> = found.sources.iter().flat_map(|source| printer.notes_about(source)).collect();
    if found.has_more {
        notes.push(format!(
            "Only the last {} lines are counted. Shorten `--since`, or add `--grep`.",
            found.lines.len()
        ));
    }
    let counted = Counted { groups: groups(&found.lines, by), partial: !notes.is_empty() };
    let row = |group: &Group| {
        vec![
            group.count.to_string(),
            group.name.clone(),
            render::minute(group.last_at.as_deref()),
            group.last_line.clone(),
        ]
    };
    render::data(session.format, &counted, || match counted.groups.is_empty() {
        true => "No line matches.".to_owned(),
        false => render::columns(&COLUMNS, counted.groups.iter().map(row)),
    })?;
    printer.note(notes);
    Ok(())
}

/// The groups of `lines`, the largest first.
fn groups(lines: &[v1::NodeLogLine], by: By) -> Vec<Group> {
    let mut groups: BTreeMap<String, Group> = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for line in lines {
        let (message, fields) = parts(&line.message);
        // A new leader may repeat these lines.
        if fields.contains_key("error_type") && !seen.insert(&line.message) {
            continue;
        }
        let field = |name: &str| fields.get(name).cloned();
        let name = match by {
            By::Error => field("error_type").map_or_else(|| message.to_owned(), |kind| format!("{message}: {kind}")),
            By::Workflow => field("workflow").unwrap_or_else(|| "(none)".to_owned()),
            By::Task => field("workflow")
                .zip(field("task"))
                .map_or_else(|| "(none)".to_owned(), |(workflow, task)| format!("{workflow} {task}")),
            By::Node => format!("{}/{}", line.site, fields.get("robot").unwrap_or(&line.node)),
        };
        let group = groups.entry(name.clone()).or_default();
        *group = Group { name, count: group.count + 1, last_at: time(line.at_ms), last_line: line.message.clone() };
    }
    let mut groups: Vec<Group> = groups.into_values().collect();
    groups.sort_by_key(|group| std::cmp::Reverse(group.count));
    groups
}

/// The message of a line, and its fields. A value is a word, or a text in JSON.
fn parts(line: &str) -> (&str, BTreeMap<&str, String>) {
    let start = line.find('=').and_then(|equals| line[..equals].rfind(' ')).unwrap_or(line.len());
    let (message, mut rest) = line.split_at(start);
    let mut fields = BTreeMap::new();
    while let Some((name, after)) = rest.trim_start().split_once('=') {
        let mut texts = serde_json::Deserializer::from_str(after).into_iter::<String>();
        let (value, length) = match texts.next() {
            Some(Ok(text)) if after.starts_with('"') => (text, texts.byte_offset()),
            _ => after.split(' ').next().map(|word| (word.to_owned(), word.len())).unwrap_or_default(),
        };
        fields.insert(name, value);
        rest = &after[length..];
    }
    (message, fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_an_error_cannot_pose_as_a_field() {
        let line = |message: &str| v1::NodeLogLine { message: message.to_owned(), ..Default::default() };
        let lines = [
            line("the store failed"),
            line("job failed workflow=a/c:1 task=/do/0/x error_type=timeout error=late"),
            line(r#"job failed workflow=a/b:1 task="" error_type=timeout error="x error_type=other \" workflow=c""#),
            line("job failed workflow=a/c:1 task=/do/0/x error_type=timeout error=late"),
        ];
        let counts = |by| {
            groups(&lines, by).into_iter().map(|group| format!("{} {}", group.count, group.name)).collect::<Vec<_>>()
        };
        assert_eq!(counts(By::Error), ["2 job failed: timeout", "1 the store failed"]);
        assert_eq!(counts(By::Workflow), ["1 (none)", "1 a/b:1", "1 a/c:1"]);
    }
}

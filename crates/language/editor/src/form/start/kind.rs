//! The ways in which jobs can start: the settings of each, and the edits that choose one.

use fleet_workflow::dsl::start::{KINDS, START};
use serde_json::{Value, json};

use crate::layout::Layout;
use crate::{Edit, Edited, Error, Target, apply, fragment, palette};

/// The kind of a workflow with neither a start nor a schedule.
pub const MANUAL: &str = "manual";
/// The kind of a workflow that has only a schedule.
pub const SCHEDULE: &str = "schedule";
/// The tasks that are offered as the source of a poll: the word in the palette, a label, and the list in the result.
pub const SOURCES: [(&str, &str, &str); 6] = [
    ("sheet.read", "Rows of an Excel or CSV file", ".rows"),
    ("google.sheets.read", "Rows of a Google sheet", ".rows"),
    ("microsoft.excel.read", "Rows of a table in Excel online", ".rows"),
    ("sql.query", "Rows of a database query", ".rows"),
    ("sftp.list", "Files on an SFTP server", ".entries"),
    ("http", "Items from an HTTP request", "."),
];

/// Kind, key, label and help of each setting.
#[rustfmt::skip]
pub(super) const SETTINGS: [(&str, &str, &str, &str); 13] = [
    ("webhook", "auth", "Who may call it", ""),
    ("webhook", "wait", "Respond with the job's output", "Otherwise the caller gets the id of the job at once."),
    ("mail", "account", "Mail account", "A secret with `server`, `user` and `password`."),
    ("mail", "folder", "Mail folder", "The default is `INBOX`."),
    ("mail", "every", "Check every", "For example `5m`. The default is `30s`."),
    ("folder", "path", "Folder", "Its whole path on the robots, such as `/data/in`."),
    ("folder", "pattern", "File names", "For example `*.csv`. The default is all files."),
    ("folder", "recursive", "Include the folders below", ""),
    ("folder", "shared", "Robots share this folder", "Otherwise each robot that sees a file starts a job."),
    ("poll", "list", "List", "The part of the result that has the items."),
    ("poll", "key", "Recognize an item by", "An item is new if this value is new."),
    ("poll", "every", "Check every", "For example `30s`. The default is `5m`."),
    ("poll", "includeExisting", "Also run for the present items", "Otherwise only items that appear after the first check start jobs."),
];
/// The keys of the settings that are true or false.
pub(super) const SWITCHES: [&str; 4] = ["wait", "recursive", "shared", "includeExisting"];

/// The kind of `file`: that of its start, [`SCHEDULE`] or [`MANUAL`].
pub fn of(file: &Value) -> &'static str {
    let declared = KINDS.into_iter().find(|kind| file.pointer(START).is_some_and(|start| start.get(kind).is_some()));
    declared.unwrap_or(if file.get(SCHEDULE).is_some() { SCHEDULE } else { MANUAL })
}

fn set(text: &str, field: String, yaml: &str) -> Result<Edited, Error> {
    apply(text, &Edit::Set { field, yaml: yaml.to_owned() })
}

/// Replaces the start or the schedule by a start of this `kind`. For [`SCHEDULE`], the caller sets the times.
pub fn choose(text: &str, kind: &str) -> Result<Edited, Error> {
    let file = Layout::new(text)?.root.to_value();
    let mut edited = Edited { text: text.to_owned(), task: None };
    if of(&file) == kind {
        return Ok(edited);
    }

    if file.pointer(START).is_some() {
        edited = super::remove(&edited.text, START)?;
    }
    if file.get(SCHEDULE).is_some() && kind != SCHEDULE {
        edited = super::remove(&edited.text, "/schedule")?;
    }
    // These deliver a list, which the inputs of another start would refuse.
    if matches!(kind, "mail" | "folder") && file["input"]["schema"]["document"]["type"] == "object" {
        edited = super::remove(&edited.text, "/input/schema")?;
    }
    match kind {
        MANUAL | SCHEDULE => Ok(edited),
        "poll" => choose_source(&edited.text, SOURCES[0].0),
        kind if KINDS.contains(&kind) => set(&edited.text, format!("{START}/{kind}"), "{}"),
        other => Err(Error::missing(other)),
    }
}

/// Polls the one of [`SOURCES`] with this `word`. The key of the earlier source is removed.
pub fn choose_source(text: &str, word: &str) -> Result<Edited, Error> {
    let entry = palette::entries().into_iter().chain(palette::tools()).find(|entry| entry.word == word);
    let source = SOURCES.into_iter().find(|source| source.0 == word);
    let (entry, (.., list)) = entry.zip(source).ok_or_else(|| Error::missing(word))?;

    let edited = set(text, format!("{START}/poll/source"), entry.body)?;
    let edited = set(&edited.text, format!("{START}/poll/list"), &fragment::string(list))?;
    crate::form::change(&edited.text, "", &format!("{START}/poll/key"), "")
}

/// Adds a first task that fetches the message of a mail trigger, whose event has only the headers.
pub fn read_mail(text: &str) -> Result<Edited, Error> {
    let file = Layout::new(text)?.root.to_value();
    let account = file.pointer(&format!("{START}/mail/account"));
    let account = account.ok_or_else(|| Error::new("choose the mail account first"))?;
    let mut secrets = file["use"]["secrets"].as_array().cloned().unwrap_or_default();
    if !secrets.contains(account) {
        secrets.push(account.clone());
    }
    let edited = set(text, "/use/secrets".to_owned(), &json!(secrets).to_string())?;

    let login = ["server", "user", "password"].map(|key| format!("\n  {key}: ${{ $secrets[{account}].{key} }}"));
    let message = ["folder", "uid", "uidValidity"].map(|key| format!("\n  {key}: ${{ .[0].data.{key} }}"));
    let body = format!("call: email.read\nwith:{}{}", login.concat(), message.concat());
    let first = crate::outline(text)?.into_iter().find(|task| task.pointer.starts_with("/do/"));
    let target = first.map_or_else(|| Target::Inside("/do".to_owned()), |task| Target::Before(task.pointer));
    apply(&edited.text, &Edit::Insert { target, name: "message".to_owned(), body })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::form::change;

    const FILE: &str =
        "document:\n  dsl: 1.0.3\n  namespace: a\n  name: b\n  version: 1.0.0\ndo:\n  - rest:\n      wait: PT1S\n";

    #[test]
    fn every_kind_and_source_can_be_chosen_and_removed() {
        let kinds = KINDS.map(|kind| (kind, choose(FILE, kind)));
        let sources = SOURCES.map(|(word, ..)| ("poll", choose_source(FILE, word)));
        for (kind, edited) in kinds.into_iter().chain(sources) {
            let text = edited.unwrap().text;
            assert_eq!(of(&fragment::parse(&text).unwrap()), kind);
            assert_eq!(choose(&text, MANUAL).unwrap().text, FILE);
        }
    }

    #[test]
    fn start_stays_when_its_last_setting_is_removed() {
        let pointer = format!("{START}/mail/account");
        let empty = choose(FILE, "mail").unwrap().text;
        let filled = change(&empty, "", &pointer, "in-box").unwrap().text;
        assert_eq!(change(&filled, "", &pointer, "").unwrap().text, empty);
        fleet_workflow::parse(read_mail(&filled).unwrap().text.as_bytes()).unwrap();
    }
}

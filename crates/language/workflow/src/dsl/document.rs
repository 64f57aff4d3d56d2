//! `document`: the name, version and metadata of a workflow, with Fleet's settings in `metadata.fleet`.

use serde_json::{Map, Value};

use super::call::connection::read_name;
use super::duration::{self, Duration, Length};
use super::feature::Feature;
use super::fields::Fields;
use super::reader::{Place, Reader};
use super::start::{self, Start};
use super::task::settings::read_on_lost;
use super::tools::{self, FileRules, ToolServer};
use super::r#try::TryRules;
use super::value::{boolean, integer, list, literal, literal_object, text, word};
use crate::machine::command::OnLost;
use crate::platform::Platform;
use crate::source::Content;

/// The `document` object of a workflow.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    /// Version of the DSL.
    pub dsl: String,
    /// Namespace, a DNS label.
    pub namespace: String,
    /// Name, a DNS label.
    pub name: String,
    /// Version, a semantic version.
    pub version: String,
    /// Title.
    pub title: Option<String>,
    /// Summary in Markdown.
    pub summary: Option<String>,
    /// Tags of the workflow (not of robots).
    pub tags: Map<String, Value>,
    /// Metadata, including Fleet's settings.
    pub metadata: Map<String, Value>,
    /// The settings in `metadata.fleet`.
    pub fleet: FleetSettings,
}

/// `document.metadata.fleet`: where and how jobs of this workflow run. Other runtimes ignore it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FleetSettings {
    /// Tags that a robot must have.
    pub tags: Vec<String>,
    /// The named folders that a robot must have.
    pub folders: Vec<String>,
    /// The site that runs it.
    pub site: Option<String>,
    /// The operating system that a robot must have.
    pub platform: Option<Platform>,
    /// 0 to 20; higher values run first.
    pub priority: Option<u8>,
    /// How many robots may be lost while running the job before it fails.
    pub max_lost: Option<u32>,
    /// What a robot does with the job while it is disconnected.
    pub on_disconnect: OnDisconnect,
    /// With `onDisconnect: finish`: for how many seconds the job may continue. The default is one hour.
    pub finish_within_seconds: Option<u32>,
    /// How the workflow's schedule starts jobs.
    pub schedule: ScheduleSettings,
    /// The trigger or queue that a deployment creates.
    pub start: Option<Start>,
    /// The tool servers that the robot keeps running for the job.
    pub tools: Vec<ToolServer>,
    /// The connections that its code may use.
    pub connections: Vec<String>,
    /// The hosts that may receive its secrets, beside those in its addresses: names, `*.suffix` or `*`.
    pub hosts: Vec<String>,
    /// How the files of the job are stored.
    pub files: FileRules,
    /// The times of its cleanup. Without them, a cancellation stops a job at once.
    pub cleanup: Option<CleanupTimes>,
    /// `onLost` for the tasks that change something, and have no such setting.
    pub on_lost: Option<OnLost>,
    /// The settings for each `try` that has none.
    pub tries: TryRules,
    /// `strict: false`: expressions and commands go on after a mistake, as jq and `sh` do.
    pub is_lenient: bool,
}

/// `cleanup` and `grace` in `document.metadata.fleet`. Both count from the cancellation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupTimes {
    /// The time until the job is stopped, milliseconds.
    pub limit_ms: u64,
    /// The time that running work gets, milliseconds.
    pub grace_ms: u64,
}

impl FleetSettings {
    /// The tool server `name`. One that is not declared belongs to the robot.
    pub fn tool_server(&self, name: &str) -> ToolServer {
        self.tools.iter().find(|server| server.name == name).cloned().unwrap_or_else(|| ToolServer::of_robot(name))
    }
}

/// `document.metadata.fleet.schedule`: how the `schedule` of a workflow starts jobs. Absent settings have their defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScheduleSettings {
    /// The time zone of a cron expression.
    pub zone: Option<String>,
    /// The behavior while an earlier job has not ended: `queue`, `allow`, `skip`, `cancel-previous` or `drop`.
    pub overlap: Option<&'static str>,
    /// The missed ticks that start jobs: `last`, `none` or `all`.
    pub catch_up: Option<&'static str>,
    /// Maximum additional delay of each start, milliseconds.
    pub jitter_ms: Option<u64>,
    /// The input of the jobs.
    pub input: Option<Value>,
    /// The days and hours on which jobs start.
    pub calendar: Option<Map<String, Value>>,
    /// The queue of the jobs.
    pub queue: Option<String>,
}

/// What a robot does with a job while it is disconnected from its leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnDisconnect {
    /// It stops when its lease ends, and the job is reassigned.
    #[default]
    Stop,
    /// It continues for at most `finishWithinSeconds` after the last contact with the leader.
    Finish,
}

/// Maximum `finishWithinSeconds`: one day.
const MAX_FINISH_SECONDS: i64 = 24 * 60 * 60;

/// The default of `grace`, unless that is more than half of `cleanup`.
const GRACE_DEFAULT_MS: u64 = 10_000;

/// The named priorities.
const PRIORITIES: [(&str, u8); 4] = [("low", 5), ("normal", 10), ("high", 15), ("critical", 20)];

pub(super) fn read(place: &Place<'_>, reader: &mut Reader) -> Option<Document> {
    let what = "`document`";
    let mut fields = Fields::open(place, what, reader)?;
    let dsl = fields.required("dsl", reader, |place, reader| {
        let dsl = semantic_version(place, reader)?;
        if !dsl.starts_with("1.0.") {
            reader.cannot_run(place, format!("DSL version {dsl}; use 1.0.3"));
        }
        Some(dsl)
    });
    let namespace = fields.required("namespace", reader, label);
    let name = fields.required("name", reader, label);
    let version = fields.required("version", reader, semantic_version);
    let title = fields.optional("title", reader, text);
    let summary = fields.optional("summary", reader, text);
    let tags = fields.optional("tags", reader, literal_object).unwrap_or_default();
    let metadata_place = fields.take("metadata");
    let metadata = metadata_place.as_ref().and_then(|place| literal_object(place, reader)).unwrap_or_default();
    let fleet = metadata_place
        .and_then(|place| fleet_place(&place))
        .and_then(|place| read_fleet(&place, reader))
        .unwrap_or_default();
    fields.finish(what, reader);
    Some(Document {
        dsl: dsl?,
        namespace: namespace?,
        name: name?,
        version: version?,
        title,
        summary,
        tags,
        metadata,
        fleet,
    })
}

/// The place of `fleet` in a `metadata` object.
pub(super) fn fleet_place<'a>(metadata: &Place<'a>) -> Option<Place<'a>> {
    let members = metadata.members()?;
    members.into_iter().find(|(member, _)| member.key == "fleet").map(|(_, place)| place)
}

fn read_fleet(place: &Place<'_>, reader: &mut Reader) -> Option<FleetSettings> {
    let what = "`metadata.fleet`";
    let mut fields = Fields::open(place, what, reader)?;
    let tags = fields.optional("tags", reader, |place, reader| list(place, reader, non_empty_text)).unwrap_or_default();
    let folders = fields.optional("folders", reader, |place, reader| {
        reader.requires_interpreter(Feature::Folders);
        list(place, reader, label)
    });
    let site = fields.optional("site", reader, label);
    let platform = fields.optional("platform", reader, |place, reader| {
        reader.requires_interpreter(Feature::Platforms);
        word(place, reader, &[("linux", Platform::Linux), ("windows", Platform::Windows)])
    });
    let priority = fields.optional("priority", reader, priority);
    let max_lost = fields
        .optional("maxLost", reader, |place, reader| integer(place, reader, 0, i64::from(u32::MAX)))
        .and_then(|count| u32::try_from(count).ok());
    let on_disconnect = fields.optional("onDisconnect", reader, |place, reader| {
        word(place, reader, &[("stop", OnDisconnect::Stop), ("finish", OnDisconnect::Finish)])
    });
    let bound = fields.take("finishWithinSeconds");
    let finish_within_seconds = bound
        .as_ref()
        .and_then(|place| integer(place, reader, 1, MAX_FINISH_SECONDS))
        .and_then(|seconds| u32::try_from(seconds).ok());
    if let (None | Some(OnDisconnect::Stop), Some(place)) = (on_disconnect, &bound) {
        reader.problem(place, "`finishWithinSeconds` requires `onDisconnect: finish`");
    }
    let schedule = fields.optional("schedule", reader, read_schedule).unwrap_or_default();
    let start = fields.optional("start", reader, start::read);
    let tools = fields.optional("tools", reader, tools::read_servers).unwrap_or_default();
    let connections = fields.optional("connections", reader, |place, reader| list(place, reader, read_name));
    let hosts = fields.optional("hosts", reader, |place, reader| list(place, reader, read_host)).unwrap_or_default();
    let files = fields.optional("files", reader, tools::read_file_rules).unwrap_or_default();
    let limit = fields.take("cleanup");
    let grace_ms = fields.take("grace").and_then(|grace| constant_milliseconds(&grace, reader));
    let cleanup = limit.as_ref().and_then(|limit| read_cleanup(limit, grace_ms, reader));
    if limit.is_none() && grace_ms.is_some() {
        reader.problem(place, "`grace` requires `cleanup`");
    }
    let on_lost = fields.optional("onLost", reader, |place, reader| {
        reader.requires_interpreter(Feature::Repetition);
        read_on_lost(place, reader)
    });
    let tries = TryRules::read(&mut fields, reader);
    let is_strict = fields.optional("strict", reader, read_strict);
    fields.finish(what, reader);
    Some(FleetSettings {
        tags,
        folders: folders.unwrap_or_default(),
        site,
        platform,
        priority,
        max_lost,
        on_disconnect: on_disconnect.unwrap_or_default(),
        finish_within_seconds,
        schedule,
        start,
        tools,
        connections: connections.unwrap_or_default(),
        hosts,
        files,
        cleanup,
        on_lost,
        tries,
        is_lenient: is_strict == Some(false),
    })
}

fn read_strict(place: &Place<'_>, reader: &mut Reader) -> Option<bool> {
    reader.requires_interpreter(Feature::Values);
    boolean(place, reader)
}

fn read_host(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    reader.requires_interpreter(Feature::NamedHosts);
    let host = text(place, reader)?;
    if !crate::hosts::is_pattern(&host) {
        reader.problem(place, "must be a host without a scheme or port, such as `api.example` or `*.api.example`");
    }
    Some(host)
}

fn read_cleanup(limit: &Place<'_>, grace_ms: Option<u64>, reader: &mut Reader) -> Option<CleanupTimes> {
    reader.requires_interpreter(Feature::Cleanup);
    let limit_ms = constant_milliseconds(limit, reader)?;
    let grace_ms = grace_ms.unwrap_or_else(|| GRACE_DEFAULT_MS.min(limit_ms / 2));

    if limit_ms <= grace_ms {
        reader.problem(limit, "must be longer than `grace`, because it includes that time");
    }
    Some(CleanupTimes { limit_ms, grace_ms })
}

fn read_schedule(place: &Place<'_>, reader: &mut Reader) -> Option<ScheduleSettings> {
    let what = "`metadata.fleet.schedule`";
    let mut fields = Fields::open(place, what, reader)?;
    // Older versions refuse files with this key.
    reader.requires_interpreter(Feature::Schedules);
    let named = |word: &'static str| (word, word);
    let overlaps = ["queue", "allow", "skip", "cancel-previous", "drop"].map(named);
    let settings = ScheduleSettings {
        zone: fields.optional("zone", reader, non_empty_text),
        overlap: fields.optional("overlap", reader, |place, reader| word(place, reader, &overlaps)),
        catch_up: fields
            .optional("catchUp", reader, |place, reader| word(place, reader, &["last", "none", "all"].map(named))),
        jitter_ms: fields.optional("jitter", reader, constant_milliseconds),
        input: fields.optional("input", reader, literal),
        calendar: fields.optional("calendar", reader, literal_object),
        queue: fields.optional("queue", reader, non_empty_text),
    };
    if settings.overlap == Some("drop") {
        reader.requires_interpreter(Feature::Repetition);
    }
    fields.finish(what, reader);
    Some(settings)
}

pub(super) fn constant_milliseconds(place: &Place<'_>, reader: &mut Reader) -> Option<u64> {
    match duration::read(place, reader)? {
        Duration::Fixed(Length { months: 0, milliseconds }) => Some(milliseconds),
        Duration::Fixed(_) | Duration::Expression(_) => {
            reader.problem(place, "must be a constant duration without months, such as PT30S");
            None
        }
    }
}

fn priority(place: &Place<'_>, reader: &mut Reader) -> Option<u8> {
    match &place.node.content {
        Content::Text(_) => word(place, reader, &PRIORITIES),
        _ => integer(place, reader, 0, 20).and_then(|priority| u8::try_from(priority).ok()),
    }
}

pub(super) fn non_empty_text(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let text = text(place, reader)?;
    if text.is_empty() {
        reader.problem(place, "must not be empty");
        return None;
    }
    Some(text)
}

/// Reads a DNS label: up to 63 letters, digits and inner hyphens.
fn label(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let text = text(place, reader)?;
    if is_label(&text) {
        return Some(text);
    }
    reader.problem(
        place,
        format!("`{text}` is not a DNS label: use 1 to 63 letters, digits and hyphens, with no hyphen first or last"),
    );
    None
}

fn is_label(text: &str) -> bool {
    let plain = |byte: &u8| byte.is_ascii_alphanumeric();
    let bytes = text.as_bytes();
    bytes.len() <= 63
        && bytes.first().is_some_and(plain)
        && bytes.last().is_some_and(plain)
        && bytes.iter().all(|byte| plain(byte) || *byte == b'-')
}

fn semantic_version(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let text = text(place, reader)?;
    if is_semantic_version(&text) {
        return Some(text);
    }
    reader.problem(place, format!("`{text}` is not a semantic version; write it like 1.0.0"));
    None
}

/// Whether a text is a valid version according to Semantic Versioning 2.0.0.
pub fn is_semantic_version(text: &str) -> bool {
    let (rest, build) = split_optional(text, '+');
    let (core, prerelease) = split_optional(rest, '-');
    let number = |part: &str| {
        !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit()) && (part == "0" || !part.starts_with('0'))
    };
    let identifier =
        |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let all_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    core.split('.').count() == 3
        && core.split('.').all(number)
        && prerelease.is_none_or(|list| list.split('.').all(|p| identifier(p) && (!all_digits(p) || number(p))))
        && build.is_none_or(|list| list.split('.').all(identifier))
}

fn split_optional(text: &str, separator: char) -> (&str, Option<&str>) {
    match text.split_once(separator) {
        Some((left, right)) => (left, Some(right)),
        None => (text, None),
    }
}

#[cfg(test)]
mod tests {
    use super::{is_label, is_semantic_version};

    #[test]
    fn labels_and_versions_are_checked() {
        for (text, expected) in
            [("a", true), ("a-b", true), ("-a", false), ("a-", false), ("", false), ("a_b", false), ("a.b", false)]
        {
            assert_eq!(is_label(text), expected, "{text}");
        }
        assert!(is_label(&"a".repeat(63)) && !is_label(&"a".repeat(64)));
        for (text, expected) in [
            ("1.0.0", true),
            ("0.1.0-alpha.1+build.5", true),
            ("1.0.0+a-b", true),
            ("1.0.0-0a", true),
            ("01.0.0", false),
            ("1.0", false),
            ("1.0.0-01", false),
            ("1.0.0-", false),
            ("1.0.0+", false),
            ("v1.0.0", false),
            ("1.0.0 ", false),
        ] {
            assert_eq!(is_semantic_version(text), expected, "{text}");
        }
    }

    #[test]
    fn schedule_settings_are_read_and_checked() {
        let parse = |settings: &str| {
            let fleet = format!("{{fleet: {{schedule: {settings}}}}}");
            let document = format!("{{dsl: 1.0.3, namespace: a, name: b, version: 1.0.0, metadata: {fleet}}}");
            crate::parse(format!("document: {document}\ndo: [{{s: {{set: {{x: 1}}}}}}]").as_bytes())
        };
        let workflow = parse("{overlap: skip, jitter: {seconds: 5}, input: [1]}").unwrap().workflow;
        let settings = &workflow.document.fleet.schedule;
        assert_eq!((settings.overlap, settings.jitter_ms), (Some("skip"), Some(5_000)));
        assert_eq!((settings.input.clone(), workflow.interpreter), (Some(serde_json::json!([1])), 6));
        for (settings, part) in [
            ("{overlap: skpi}", "did you mean `skip`?"),
            ("{jitter: P1M}", "without months"),
            ("{catchup: all}", "did you mean `catchUp`?"),
        ] {
            let problems = parse(settings).expect_err(part);
            assert!(problems[0].message.contains(part), "{}", problems[0].message);
        }
    }
}

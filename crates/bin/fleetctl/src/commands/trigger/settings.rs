//! The flags for the settings of a trigger, and the secret.

use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;
use fleet_core::{Error, text};
use fleet_operations::triggers::Settings;

use crate::commands::workflow::source_of;
use crate::error::invalid;
use crate::input::{STDIN, milliseconds, parse_duration, read_bounded};
use crate::session::Session;

/// The longest secret in UTF-16, with room for a byte-order mark and line ends. The site checks the exact limit.
const SECRET_FILE_BYTES_MAX: usize = 9 * 1024;

/// The settings of a trigger.
#[derive(Args, Debug, Default)]
pub(crate) struct SettingFlags {
    /// Run this workflow for each event: a file, or the name of a deployed workflow
    #[arg(long, value_name = "FILE|NAMESPACE/NAME[:VERSION]")]
    pub(super) workflow: Option<String>,
    /// Least time between two events, such as 10s; webhooks are refused in between, and files and mail wait [default: none]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    cooldown: Option<Duration>,
    /// Type of the events [default: io.fleet.trigger.NAME]
    #[arg(long, value_name = "TYPE")]
    event_type: Option<String>,

    /// The service that calls the webhook; sets its authentication, and makes it public
    #[arg(long, value_parser = PossibleValuesParser::new(Settings::SENDERS.into_iter().chain(["none"])), help_heading = "Webhooks")]
    pub(super) sender: Option<String>,
    /// Callers on other machines need no API key, only the secret of the webhook
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true",
        help_heading = "Webhooks"
    )]
    public: Option<bool>,
    /// The input of the job: a list with the event, or only the body of the request [default: events]
    #[arg(long, value_parser = [Settings::EVENTS, Settings::BODY], help_heading = "Webhooks")]
    input: Option<String>,
    /// How callers identify themselves; a new webhook needs this or a sender
    #[arg(long, value_parser = ["none", "basic", "header", "hmac", "jwt"], help_heading = "Webhooks")]
    pub(super) auth: Option<String>,
    /// Secret of the callers; USER:PASSWORD for `basic` [default: a generated one]
    #[arg(long, value_name = "TEXT|@FILE|-", help_heading = "Webhooks")]
    secret: Option<String>,
    /// Header with the secret or the signature [default: X-API-Key or X-Hub-Signature-256]
    #[arg(long, value_name = "NAME", help_heading = "Webhooks")]
    header: Option<String>,
    /// Required audience of a JSON Web Token [default: any]
    #[arg(long, value_name = "AUDIENCE", help_heading = "Webhooks")]
    audience: Option<String>,
    /// Allowed HTTP method; can be repeated; HEAD and OPTIONS start no job [default: POST]
    #[arg(long = "method", value_name = "METHOD", value_delimiter = ',', help_heading = "Webhooks")]
    methods: Vec<String>,
    /// Largest body, or most bytes of the files in a form [default: 1048576; 10485760 for a form]
    #[arg(long, value_name = "BYTES", help_heading = "Webhooks")]
    max_body: Option<u64>,
    /// Respond with the output of the job, not with its id
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true",
        help_heading = "Webhooks"
    )]
    wait: Option<bool>,
    /// Wait for the job, and take `status`, `contentType` and `body` of the response from its output
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true",
        help_heading = "Webhooks"
    )]
    custom_response: Option<bool>,
    /// A further header that the event contains; can be repeated
    #[arg(long = "keep-header", value_name = "NAME", value_delimiter = ',', help_heading = "Webhooks")]
    keep_headers: Vec<String>,
    /// Header with the id of a delivery; those of GitHub and others are always recognized [default: X-Delivery-Id]
    #[arg(long, value_name = "NAME", help_heading = "Webhooks")]
    delivery_header: Option<String>,

    /// Most submissions per hour at each node; one address may use a fifth of them [default: 100]
    #[arg(long, value_name = "COUNT", help_heading = "Forms")]
    per_hour: Option<u32>,

    /// Pattern of file names, such as `*.csv`; can be repeated [default: all files]
    #[arg(long = "pattern", value_name = "PATTERN", value_delimiter = ',', help_heading = "Files")]
    patterns: Vec<String>,
    /// Watch the directories below too
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true",
        help_heading = "Files"
    )]
    recursive: Option<bool>,
    /// Only robots with this tag watch files or mail; can be repeated [default: all robots]
    #[arg(long = "tag", value_name = "TAG", value_delimiter = ',', help_heading = "Files")]
    tags: Vec<String>,
    /// How long a file must stay the same [default: 2s]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", help_heading = "Files")]
    stable: Option<Duration>,
    /// The robots share the directory: report each file once
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true",
        help_heading = "Files"
    )]
    shared: Option<bool>,

    /// Create events for new mail; this secret has `server`, `user`, and `password` or `oauth`
    #[arg(long, value_name = "SECRET", help_heading = "Mail")]
    mail: Option<String>,
    /// Folder in the mailbox [default: INBOX]
    #[arg(long, value_name = "NAME", help_heading = "Mail")]
    folder: Option<String>,
    /// Time between two checks of the folder, or two polls [default: 30s for mail, 5m for polling]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", help_heading = "Mail")]
    check_every: Option<Duration>,
    /// Also report mail that arrived this long before the trigger is created, such as 7d [default: none]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", help_heading = "Mail")]
    look_back: Option<Duration>,

    /// Start a job for each new item in the list that this workflow returns; `--check-every` sets the interval
    #[arg(long, value_name = "FILE|NAMESPACE/NAME[:VERSION]", help_heading = "Polling")]
    poll: Option<String>,
    /// Expression for the key that identifies an item, such as .id
    #[arg(long, value_name = "EXPRESSION", help_heading = "Polling")]
    item_key: Option<String>,
    /// The items of the first list start jobs too
    #[arg(long, help_heading = "Polling")]
    include_existing: bool,
    /// An item that was missing from all lists for this long counts as new again [default: 30d]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", help_heading = "Polling")]
    remember: Option<Duration>,
}

impl SettingFlags {
    /// The settings, with the `directory` of a file trigger. Reads the files that they name.
    pub(super) async fn read(
        &self,
        session: &Session,
        site: Option<&str>,
        directory: Option<String>,
    ) -> Result<Settings, Error> {
        let polled = source_of(session, self.poll.as_deref(), site).await?;
        let list = |items: &[String]| (!items.is_empty()).then(|| items.to_vec());
        Ok(Settings {
            event_type: self.event_type.clone(),
            cooldown_ms: self.cooldown.map(milliseconds),
            methods: list(&self.methods),
            auth: self.auth.clone(),
            secret: self.secret.as_deref().map(read_secret).transpose()?,
            header: self.header.clone(),
            audience: self.audience.clone(),
            max_body_bytes: self.max_body,
            wait: self.wait,
            delivery_header: self.delivery_header.clone(),
            public: self.public,
            sender: self.sender.clone(),
            input: self.input.clone(),
            custom_response: self.custom_response,
            keep_headers: list(&self.keep_headers),
            patterns: list(&self.patterns),
            recursive: self.recursive,
            tags: list(&self.tags),
            stable_ms: self.stable.map(milliseconds),
            shared: self.shared,
            directory,
            mail: self.mail.clone(),
            folder: self.folder.clone(),
            check_every_ms: self.check_every.map(milliseconds),
            look_back_ms: self.look_back.map(milliseconds),
            poll: polled.name().map(str::to_owned),
            poll_file: polled.bytes,
            item_key: self.item_key.clone(),
            include_existing: self.include_existing.then_some(true),
            remember_ms: self.remember.map(milliseconds),
            form: None,
            per_hour: self.per_hour,
        })
    }
}

/// The secret in `given`: text, `@FILE`, or `-` for standard input. Line ends after it are removed.
fn read_secret(given: &str) -> Result<String, Error> {
    let Some(file) = given.strip_prefix('@').or((given == STDIN).then_some(STDIN)) else { return Ok(given.to_owned()) };
    let bytes = read_bounded(file, SECRET_FILE_BYTES_MAX, "secret in")?;
    let text = text::decode(&bytes).map_err(|error| invalid(format!("cannot read the secret: {error}")))?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_is_text_or_a_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("key.txt");
        std::fs::write(&path, "s3cret \r\n").expect("it is written");
        assert_eq!(read_secret(&format!("@{}", path.display())).expect("it is read"), "s3cret ");
        assert_eq!(read_secret("s3cret").expect("it is text"), "s3cret");
        assert!(read_secret("@/nowhere/key").is_err());
        std::fs::write(&path, "s".repeat(5_000)).expect("it is written");
        let long = read_secret(&format!("@{}", path.display())).expect("the node refuses it");
        assert!(long.len() > 4_096, "a part of a key would never match");
    }
}

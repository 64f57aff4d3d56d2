//! `trigger`: creates, changes and shows webhooks, forms, and triggers for files, mail and polled items.

mod settings;

use clap::{Args, Subcommand};
use fleet_core::Error;
use fleet_operations::members::nodes;
use fleet_operations::shortlist::Shortlist;
use fleet_operations::triggers::views::{Delivery, Trigger, Webhook};
use fleet_operations::triggers::{self, Change, Deletion, New, Settings};
use fleet_operations::{Nothing, Operation};

use self::settings::SettingFlags;
use crate::commands::confirm;
use crate::commands::workflow::source_of;
use crate::error::{Failure, invalid};
use crate::render::{self, Format};
use crate::session::Session;
use crate::table::Column;

/// The default HTTP port of nodes.
const HTTP_PORT: &str = "8000";

/// Columns of the list.
const COLUMNS: [Column; 9] = [
    Column::name("NAME"),
    Column::text("SOURCE"),
    Column::whole("STATE"),
    Column::whole("EVENTS"),
    Column::whole("WAITING"),
    Column::whole("LAST UTC").hidden(2),
    Column::whole("LAST JOB"),
    Column::name("WORKFLOW").hidden(3),
    Column::text("ERROR").hidden(1),
];

/// Columns of the latest deliveries.
const DELIVERY_COLUMNS: [&str; 4] = ["DELIVERY UTC", "RESULT", "EVENT", "JOB OR REASON"];

/// Commands of `trigger`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a webhook, a public form, or a trigger for new files, mail or items
    ///
    /// Without `--workflow`, the trigger only creates events, for which schedules and waiting jobs can listen.
    Create {
        /// Name of the trigger: 1 to 63 of a-z, 0-9, `-`, `_` and `.`
        name: String,
        /// Create events for HTTP requests to /hooks/NAME
        #[arg(long, conflicts_with_all = ["form", "files", "mail", "poll"], required_unless_present_any = ["form", "files", "mail", "poll"])]
        webhook: bool,
        /// Show the input fields of the workflow to everybody at /forms/NAME, and start a job for each submission
        #[arg(long, conflicts_with_all = ["files", "mail", "poll"], requires = "workflow")]
        form: bool,
        /// Create events for new files in this directory on the robots
        #[arg(long, value_name = "DIRECTORY")]
        files: Option<String>,
        /// The settings
        #[command(flatten)]
        settings: Box<SettingFlags>,
        /// Site of the trigger [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// List triggers with their last error
    List {
        /// Site to list [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Show the settings, the last error and the latest deliveries of a trigger
    Get(Target),
    /// Change settings of a trigger; all others stay as they are
    Set {
        /// The trigger
        #[command(flatten)]
        target: Target,
        /// Watch this directory on the robots from now on
        #[arg(long, value_name = "DIRECTORY")]
        files: Option<String>,
        /// The new settings
        #[command(flatten)]
        settings: Box<SettingFlags>,
    },
    /// Create events again; files and mail that arrived in between are reported now
    ///
    /// For a polling trigger that is enabled, clear the error about items that may have got no job.
    Enable(Target),
    /// Create no events until the trigger is enabled
    Disable(Target),
    /// Delete a trigger and the schedule that was created with it; its jobs continue
    Delete {
        /// The trigger
        #[command(flatten)]
        target: Target,
        /// Drop the events that wait for their jobs, if there are at most this many
        #[arg(long, value_name = "COUNT")]
        discard: Option<u64>,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

/// Selects a trigger and its site.
#[derive(Args, Debug)]
pub(crate) struct Target {
    #[command(flatten)]
    which: triggers::Which,
    /// Site of the trigger [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

impl Target {
    async fn run<Output: 'static>(
        &self,
        session: &Session,
        operation: Operation<triggers::Which, Output>,
    ) -> Result<Output, Error> {
        session.run(operation, self.site.as_deref(), self.which.clone()).await
    }
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let trigger = match command {
        Command::Create { name, webhook, form, files, settings, site } => {
            if webhook && settings.auth.is_none() && settings.sender.is_none() {
                let error = invalid("a webhook needs `--auth`: how its callers identify themselves");
                let next_step = "Add `--auth header`, `basic`, `hmac` or `jwt`, or `--auth none` to accept every caller. \
                     For GitHub, Stripe and other services, add `--sender`.";
                return Err(error.with_next_step(next_step).into());
            }
            let (workflow, settings) = (&settings.workflow, settings.read(session, site.as_deref(), files).await?);
            let settings = Settings { form: form.then_some(true), ..settings };
            let new = New { name, source: source_of(session, workflow.as_deref(), site.as_deref()).await?, settings };
            return create(session, site.as_deref(), new).await;
        }
        Command::List { site } => {
            let all = session.run(triggers::LIST, site.as_deref(), Nothing {}).await?;
            all.triggers.iter().for_each(say_warning);
            return Ok(render::data(session.format, &all, || render::columns(&COLUMNS, all.triggers.iter().map(row)))?);
        }
        Command::Get(target) => {
            let trigger = target.run(session, triggers::GET).await?;
            let mut text = details(&trigger);
            if let Some(webhook) = trigger.webhook.as_ref().filter(|_| session.format == Format::Table) {
                let url = url(session, target.site.as_deref(), webhook.url.as_deref(), &webhook.path).await;
                text = format!("{text}\n\nTo call it, with its secret in SECRET:\n  {}", webhook.curl(&url));
            }
            if let Some(deliveries) = trigger.deliveries.as_ref().filter(|deliveries| !deliveries.is_empty()) {
                text = format!("{text}\n\n{}", render::wrapped(&DELIVERY_COLUMNS, deliveries.iter().map(delivery_row)));
            }
            return Ok(render::data(session.format, &trigger, || text)?);
        }
        Command::Set { target, files, settings } => {
            let (workflow, settings) =
                (&settings.workflow, settings.read(session, target.site.as_deref(), files).await?);
            if workflow.is_none() && settings == Settings::default() {
                let error = invalid("no change given");
                return Err(error.with_next_step("Run `fleetctl trigger set --help` for the settings.").into());
            }
            let change = Change {
                trigger: target.which.trigger,
                source: source_of(session, workflow.as_deref(), target.site.as_deref()).await?,
                settings,
            };
            session.run(triggers::SET, target.site.as_deref(), change).await?
        }
        Command::Enable(target) => target.run(session, triggers::ENABLE).await?,
        Command::Disable(target) => target.run(session, triggers::DISABLE).await?,
        Command::Delete { target, discard, yes } => {
            confirm(yes, &format!("Delete trigger {}?", target.which.trigger))?;
            let deletion = Deletion { trigger: target.which.trigger, discard: discard.unwrap_or_default() };
            let trigger = session.run(triggers::DELETE, target.site.as_deref(), deletion).await?;
            render::data(session.format, &trigger, String::new)?;
            render::say(&format!("Deleted trigger {}.", trigger.name));
            return Ok(());
        }
    };
    Ok(render::data(session.format, &trigger, || details(&trigger))?)
}

async fn create(session: &Session, site: Option<&str>, mut new: New) -> Result<(), Failure> {
    let has_secret = new.settings.secret.is_some();
    let kind = new.settings.sender.as_deref().filter(|sender| *sender != "none").or(new.settings.auth.as_deref());
    let generated = kind.filter(|_| !has_secret).and_then(Settings::random_secret);
    new.settings.secret = new.settings.secret.or_else(|| generated.clone());
    let trigger = session.run(triggers::CREATE, site, new).await?;
    let url = match (&trigger.webhook, &trigger.form) {
        (Some(webhook), _) => url(session, site, webhook.url.as_deref(), &webhook.path).await,
        (_, Some(form)) => url(session, site, form.url.as_deref(), &form.path).await,
        (None, None) => String::new(),
    };
    render::data(session.format, &trigger, || url.clone())?;
    render::say(&format!("Created trigger {}.", trigger.name));
    if trigger.polling.is_some() {
        render::say(&format!(
            "Run `fleetctl trigger get {}` in a few seconds to see if the first poll works.",
            trigger.name
        ));
    }
    if trigger.mailbox.is_some() {
        render::say(&format!(
            "Run `fleetctl trigger get {}` in a few seconds to see if the login works.",
            trigger.name
        ));
    }
    if let Some(form) = &trigger.form {
        render::say(&format!("Anybody who reaches a node over https can submit it at {}.", form.path));
    }
    if let Some(webhook) = &trigger.webhook {
        if trigger.workflow.is_some() && webhook.input == Settings::EVENTS {
            render::say("The input of its jobs is a list with the event, so the body is `.[0].data.body`.");
            render::say(&format!("To pass only the body, run `fleetctl trigger set {} --input body`.", trigger.name));
        }
        render::say(if webhook.url.is_some() { "Call it:" } else { "Call it on the machine of a node:" });
        match generated {
            Some(secret) => render::say(&format!("  SECRET='{secret}'  # shown only now")),
            None if has_secret => render::say("  SECRET='…'  # the given secret"),
            None => {}
        }
        render::say(&format!("  {}", webhook.curl(&url)));
        if let Some(advice) = advice(&trigger.name, webhook) {
            render::say(&advice);
        }
    }
    Ok(())
}

/// What the creator of the webhook `name` should know about callers on other machines.
fn advice(name: &str, webhook: &Webhook) -> Option<String> {
    if !webhook.public {
        return Some(format!(
            "Over https, and at an address in `node.http-plain-from`, callers also need `Authorization: Bearer API_KEY`. \
             To make the secret enough, run `fleetctl trigger set {name} --public`."
        ));
    }
    if webhook.auth.as_deref() == Some("none") {
        return Some("It is public and has no secret, so anybody who knows its address can start jobs.".to_owned());
    }
    let path = &webhook.path;
    webhook
        .url
        .is_none()
        .then(|| format!("Other machines call {path} over https. Set `node.public-url` to see the whole address."))
}

/// The public address of a webhook or form, or else that of its `path` on the machine of a node.
async fn url(session: &Session, site: Option<&str>, public: Option<&str>, path: &str) -> String {
    if let Some(url) = public {
        return url.to_owned();
    }
    let nodes = match site {
        None => session.run(nodes::LIST, None, Shortlist::default()).await.map(|found| found.nodes).unwrap_or_default(),
        Some(_) => Vec::new(),
    };
    let is_called = |address: &String| session.client().endpoints().contains(address);
    let called = nodes.iter().find(|node| node.address.as_ref().is_some_and(is_called)).or(nodes.first());
    let port = called.and_then(|node| node.http_address.as_ref()?.rsplit_once(':')).map(|(_, port)| port);
    let port = port.unwrap_or_else(|| {
        render::say(&format!("The HTTP port of the node is not known here; the address has the default, {HTTP_PORT}."));
        HTTP_PORT
    });
    format!("http://127.0.0.1:{port}{path}")
}

fn delivery_row(delivery: &Delivery) -> Vec<String> {
    let status = delivery.status.map(|status| format!(" {status}")).unwrap_or_default();
    vec![
        render::minute(delivery.at.as_deref()),
        format!("{}{status}", delivery.result),
        delivery.event.clone().unwrap_or_default(),
        delivery.reason.clone().or_else(|| delivery.job_id.clone()).unwrap_or_default(),
    ]
}

/// The source of the events in a few words.
fn source(trigger: &Trigger) -> String {
    if let Some(files) = &trigger.files {
        return format!("files {} in {}", files.patterns.join(","), files.directory.as_deref().unwrap_or_default());
    }
    if let Some(mailbox) = &trigger.mailbox {
        return format!("mail in {} of {}", mailbox.folder, mailbox.mail);
    }
    if let Some(polling) = &trigger.polling {
        return format!("items of {}", polling.poll);
    }
    if trigger.form.is_some() {
        return "public form".to_owned();
    }
    let Some(webhook) = &trigger.webhook else { return String::new() };
    let public = if webhook.public { "public " } else { "" };
    match &webhook.sender {
        Some(sender) => format!("{public}webhook for {sender}"),
        None => format!("{public}webhook, auth {}", webhook.auth.as_deref().unwrap_or_default()),
    }
}

fn say_warning(trigger: &Trigger) {
    if let Some(warning) = &trigger.warning {
        render::say(&format!("warning: {}: {warning}", trigger.name));
    }
}

fn state(trigger: &Trigger) -> &'static str {
    if trigger.enabled { "enabled" } else { "disabled" }
}

fn row(trigger: &Trigger) -> Vec<String> {
    vec![
        trigger.name.clone(),
        source(trigger),
        state(trigger).to_owned(),
        trigger.fired.to_string(),
        trigger.waiting.to_string(),
        render::minute(trigger.last_at.as_deref()),
        trigger.last_result.as_ref().map(ToString::to_string).unwrap_or_default(),
        trigger.workflow.clone().unwrap_or_default(),
        trigger.error.clone().unwrap_or_default(),
    ]
}

fn details(trigger: &Trigger) -> String {
    let time = |milliseconds: Option<u64>| milliseconds.filter(|time| *time > 0).map(render::duration);
    let flag = |flag: bool| Some(if flag { "yes" } else { "no" }.to_owned());
    let mut rows = vec![
        ("trigger", Some(trigger.name.clone())),
        ("site", trigger.site.clone()),
        ("state", Some(state(trigger).to_owned())),
        ("source", Some(source(trigger))),
    ];
    if let Some(webhook) = trigger.webhook.clone() {
        rows.extend([
            ("path", Some(webhook.path)),
            ("address", webhook.url),
            ("methods", Some(webhook.methods.join(","))),
            ("header", webhook.header),
            ("audience", webhook.audience),
            ("largest body", webhook.max_body_bytes.map(|bytes| format!("{bytes} bytes"))),
            ("input of the job", Some(webhook.input)),
            ("waits for the job", flag(webhook.wait)),
            ("custom response", flag(webhook.custom_response)),
            ("further headers", Some(webhook.keep_headers.join(","))),
            ("delivery header", webhook.delivery_header),
        ]);
    }
    if let Some(form) = trigger.form.clone() {
        rows.extend([("path", Some(form.path)), ("address", form.url), ("per hour", Some(form.per_hour.to_string()))]);
        rows.push(("size of files", Some(format!("{} bytes", form.max_body_bytes))));
    }
    if let Some(files) = &trigger.files {
        rows.extend([("recursive", flag(files.recursive)), ("tags", Some(files.tags.join(",")))]);
        rows.extend([("stable for", time(files.stable_ms)), ("shared", flag(files.shared))]);
    }
    if let Some(mailbox) = &trigger.mailbox {
        rows.extend([("tags", Some(mailbox.tags.join(","))), ("checked every", time(mailbox.check_every_ms))]);
        rows.push(("looked back", time(mailbox.look_back_ms)));
    }
    if let Some(polling) = &trigger.polling {
        rows.extend([
            ("item key", Some(polling.item_key.clone())),
            ("checked every", time(polling.check_every_ms)),
            ("includes existing", flag(polling.include_existing)),
            ("remembers for", time(polling.remember_ms)),
            ("remembered items", Some(polling.remembered_items.to_string())),
            ("last source job", polling.last_job_id.clone()),
        ]);
    }
    rows.extend([
        ("cooldown", time(trigger.cooldown_ms)),
        ("event type", trigger.event_type.clone()),
        ("workflow", trigger.workflow.clone()),
        ("newer version", trigger.newer_version.clone()),
        ("principal", trigger.principal.clone()),
        ("events", Some(trigger.fired.to_string())),
        ("waiting", super::schedule::waiting(trigger.waiting, trigger.waiting_reason.as_deref())),
        ("failed jobs", (trigger.recent_failures > 0).then(|| format!("{} of the latest 20", trigger.recent_failures))),
        ("last event", trigger.last_at.clone()),
        (
            "last job",
            trigger.last_result.as_ref().zip(trigger.last_job_id.as_ref()).map(|(state, job)| format!("{job} {state}")),
        ),
        ("last error", trigger.error.clone()),
        ("warning", trigger.warning.clone()),
    ]);
    let rows = rows.into_iter().filter_map(|(name, value)| Some((name, value.filter(|value| !value.is_empty())?)));
    render::list(&rows.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;
    use crate::table::{Long, format};

    fn trigger(settings: v1::TriggerSettings) -> Trigger {
        let source = text(if settings.directory.is_some() { "files" } else { "webhook" });
        Trigger::from(&v1::Trigger {
            name: "orders".to_owned(),
            settings: Some(v1::TriggerSettings { source, ..settings }),
            enabled: true,
            fired: 7,
            last_ms: 1_797_773_618_250,
            error: "node-1: cannot read /data/in: No such file or directory (os error 2)".to_owned(),
            workflow: "shop/import:1.0.0".to_owned(),
            ..v1::Trigger::default()
        })
    }

    fn text(text: &str) -> Option<String> {
        Some(text.to_owned())
    }

    #[test]
    fn list_fits_a_terminal() {
        let files = v1::TriggerSettings {
            directory: text("/data/in"),
            patterns: text("*.csv"),
            ..v1::TriggerSettings::default()
        };
        let table = format(&COLUMNS, vec![row(&trigger(files))], Long::Cut, Some(80));
        assert!(table.lines().all(|line| line.chars().count() <= 80), "{table}");
        assert!(table.contains("files *.csv in /data/in"), "{table}");
    }

    #[test]
    fn details_have_only_settings_of_the_source() {
        let webhook = v1::TriggerSettings { auth: text("hmac"), wait: Some(true), ..v1::TriggerSettings::default() };
        let shown = details(&trigger(webhook));
        assert!(shown.contains("webhook, auth hmac") && shown.contains("/hooks/orders"), "{shown}");
        assert!(!shown.contains("recursive") && shown.contains("cannot read /data/in"), "{shown}");
    }

    #[test]
    fn example_call_has_the_authentication() {
        let curl = |auth: &str, methods: &str| {
            let settings = v1::TriggerSettings {
                auth: text(auth),
                methods: text(methods),
                header: text("x-api-key"),
                ..v1::TriggerSettings::default()
            };
            trigger(settings).webhook.expect("it is a webhook").curl("http://a")
        };
        let end = r#"-H 'Content-Type: application/json' -d '{"order": 7}' http://a"#;
        assert_eq!(curl("none", "POST,PUT"), format!("curl {end}"));
        assert_eq!(curl("basic", "PUT"), format!(r#"curl -X PUT -u "$SECRET" {end}"#));
        assert_eq!(curl("header", "POST"), format!(r#"curl -H "x-api-key: $SECRET" {end}"#));
        assert!(curl("hmac", "POST").contains("openssl dgst -sha256") && curl("jwt", "POST").contains("Bearer $TOKEN"));
    }
}

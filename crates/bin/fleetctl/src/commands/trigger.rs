//! `trigger`: creates, changes and shows webhooks and file triggers.

mod settings;

use clap::{Args, Subcommand};
use fleet_operations::views::{self, Triggers};
use fleet_protocol::pb::v1;
use uuid::Uuid;

use self::settings::Settings;
use crate::commands::confirm;
use crate::commands::workflow::file_of;
use crate::error::{Failure, invalid};
use crate::render;
use crate::session::Session;
use crate::table::Column;

/// The default HTTP port of nodes.
const HTTP_PORT: &str = "8000";

/// Columns of the list.
const COLUMNS: [Column; 7] = [
    Column::name("NAME"),
    Column::text("SOURCE"),
    Column::whole("STATE"),
    Column::whole("EVENTS"),
    Column::whole("LAST UTC").hidden(2),
    Column::name("WORKFLOW").hidden(3),
    Column::text("ERROR").hidden(1),
];

/// Commands of `trigger`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a webhook, or a trigger for new files
    ///
    /// Without `--workflow`, the trigger only creates events, for which schedules and waiting jobs can listen.
    Create {
        /// Name of the trigger: 1 to 63 of a-z, 0-9, `-`, `_` and `.`
        name: String,
        /// Create events for HTTP requests to /hooks/NAME
        #[arg(long, conflicts_with = "files", required_unless_present = "files")]
        webhook: bool,
        /// Create events for new files in this directory on the robots
        #[arg(long, value_name = "DIRECTORY")]
        files: Option<String>,
        /// The settings
        #[command(flatten)]
        settings: Box<Settings>,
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
    /// Show the settings, the number of events and the last error of a trigger
    Get(Which),
    /// Change settings of a trigger; all others stay as they are
    Set {
        /// The trigger
        #[command(flatten)]
        which: Which,
        /// Watch this directory on the robots from now on
        #[arg(long, value_name = "DIRECTORY")]
        files: Option<String>,
        /// The new settings
        #[command(flatten)]
        settings: Box<Settings>,
    },
    /// Create events again; files that arrived in between are reported now
    Enable(Which),
    /// Create no events until the trigger is enabled
    Disable(Which),
    /// Delete a trigger and the schedule that was created with it; its jobs continue
    Delete {
        /// The trigger
        #[command(flatten)]
        which: Which,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

/// Selects a trigger.
#[derive(Args, Debug)]
pub(crate) struct Which {
    /// Name of the trigger
    name: String,
    /// Site of the trigger [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Create { name, webhook, files, settings, site } => {
            if webhook && settings.auth.is_none() {
                let error = invalid("a webhook needs `--auth`: how its callers identify themselves");
                let next_step =
                    "Add `--auth header`, `basic`, `hmac` or `jwt`, or `--auth none` to accept every caller.";
                return Err(error.with_next_step(next_step).into());
            }
            let message = v1::TriggerSettings {
                source: Some(if webhook { "webhook" } else { "files" }.to_owned()),
                directory: files,
                ..settings.message()?
            };
            create(session, &Which { name, site }, message, settings.workflow.as_deref()).await
        }
        Command::List { site } => {
            let client = session.client_at(site.as_deref())?;
            let response = session.call(client.list_triggers(v1::ListTriggersRequest::default())).await?;
            let table = || render::columns(&COLUMNS, response.triggers.iter().map(row));
            Ok(render::data(session.format, &Triggers::from(&response), table)?)
        }
        Command::Get(which) => {
            let client = session.client_at(which.site.as_deref())?;
            let response = session.call(client.list_triggers(v1::ListTriggersRequest { name: which.name })).await?;
            response.triggers.iter().try_for_each(|trigger| show(session, trigger))
        }
        Command::Set { which, files, settings } => {
            let message = v1::TriggerSettings { directory: files, ..settings.message()? };
            if settings.workflow.is_none() && message == v1::TriggerSettings::default() {
                let error = invalid("no change given");
                return Err(error.with_next_step("Run `fleetctl trigger set --help` for the settings.").into());
            }
            let trigger = put(session, &which, message, settings.workflow.as_deref(), false).await?;
            show(session, &trigger)
        }
        Command::Enable(which) => show(session, &control(session, which, v1::TriggerAction::Enable).await?),
        Command::Disable(which) => show(session, &control(session, which, v1::TriggerAction::Disable).await?),
        Command::Delete { which, yes } => {
            confirm(yes, &format!("Delete trigger {}?", which.name))?;
            let trigger = control(session, which, v1::TriggerAction::Delete).await?;
            render::data(session.format, &views::Trigger::from(&trigger), String::new)?;
            render::say(&format!("Deleted trigger {}.", trigger.name));
            Ok(())
        }
    }
}

async fn create(
    session: &Session,
    which: &Which,
    mut message: v1::TriggerSettings,
    workflow: Option<&str>,
) -> Result<(), Failure> {
    let generated = match message.auth.as_deref() {
        None | Some("none") => None,
        Some(_) if message.secret.is_some() => None,
        Some("basic") => Some(format!("webhook:{}", Uuid::new_v4().simple())),
        Some(_) => Some(Uuid::new_v4().simple().to_string()),
    };
    if generated.is_some() {
        message.secret.clone_from(&generated);
    }
    let (is_webhook, has_secret) = (message.directory.is_none(), message.secret.is_some());
    let trigger = put(session, which, message, workflow, true).await?;
    let url = if is_webhook { url(session, which).await } else { String::new() };
    render::data(session.format, &views::Trigger::from(&trigger), || url.clone())?;
    render::say(&format!("Created trigger {}.", trigger.name));
    if is_webhook {
        render::say("Call it on the machine of a node:");
        match generated {
            Some(secret) => render::say(&format!("  SECRET='{secret}'  # shown only now")),
            None if has_secret => render::say("  SECRET='…'  # the given secret"),
            None => {}
        }
        render::say(&format!("  {}", curl(&trigger.settings.unwrap_or_default(), &url)));
    }
    Ok(())
}

async fn put(
    session: &Session,
    which: &Which,
    settings: v1::TriggerSettings,
    workflow: Option<&str>,
    create: bool,
) -> Result<v1::Trigger, Failure> {
    let workflow = match workflow {
        Some(workflow) => file_of(session, workflow).await?,
        None => Vec::new(),
    };
    let client = session.client_at(which.site.as_deref())?;
    let request = v1::PutTriggerRequest { name: which.name.clone(), settings: Some(settings), create, workflow };
    Ok(session.call(client.put_trigger(request)).await?)
}

async fn control(session: &Session, which: Which, action: v1::TriggerAction) -> Result<v1::Trigger, Failure> {
    let client = session.client_at(which.site.as_deref())?;
    let request = v1::ControlTriggerRequest { name: which.name, action: action.into() };
    Ok(session.call(client.control_trigger(request)).await?)
}

/// The address of a webhook for programs on the machine of a node.
async fn url(session: &Session, which: &Which) -> String {
    let client = session.client();
    let nodes = match which.site {
        None => session.call(client.list_nodes(v1::ListNodesRequest {})).await.unwrap_or_default().nodes,
        Some(_) => Vec::new(),
    };
    let called = nodes.iter().find(|node| client.endpoints().contains(&node.address)).or(nodes.first());
    let port = called.and_then(|node| node.http_address.rsplit_once(':')).map_or(HTTP_PORT, |(_, port)| port);
    format!("http://127.0.0.1:{port}/hooks/{}", which.name)
}

/// A command that calls the webhook. The secret is in the variable `SECRET`.
fn curl(settings: &v1::TriggerSettings, url: &str) -> String {
    let method = settings.methods.as_deref().unwrap_or_default().split(',').next().unwrap_or_default();
    let method = if method == "POST" { String::new() } else { format!(" -X {method}") };
    let header = settings.header.as_deref().unwrap_or_default();
    let body = r#"{"order": 7}"#;
    let auth = match settings.auth.as_deref().unwrap_or_default() {
        "basic" => r#" -u "$SECRET""#.to_owned(),
        "header" => format!(r#" -H "{header}: $SECRET""#),
        "hmac" => {
            let sign = format!(r#"printf %s '{body}' | openssl dgst -sha256 -hmac "$SECRET" -r | cut -c 1-64"#);
            format!(r#" -H "{header}: $({sign})""#)
        }
        "jwt" => r#" -H "Authorization: Bearer $TOKEN""#.to_owned(),
        _ => String::new(),
    };
    format!("curl{method}{auth} -H 'Content-Type: application/json' -d '{body}' {url}")
}

fn show(session: &Session, trigger: &v1::Trigger) -> Result<(), Failure> {
    Ok(render::data(session.format, &views::Trigger::from(trigger), || details(trigger))?)
}

/// The source of the events in a few words.
fn source(settings: &v1::TriggerSettings) -> String {
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    match &settings.directory {
        Some(directory) => format!("files {} in {directory}", text(&settings.patterns)),
        None => format!("webhook, auth {}", text(&settings.auth)),
    }
}

fn state(trigger: &v1::Trigger) -> &'static str {
    if trigger.enabled { "enabled" } else { "disabled" }
}

fn row(trigger: &v1::Trigger) -> Vec<String> {
    vec![
        trigger.name.clone(),
        source(&trigger.settings.clone().unwrap_or_default()),
        state(trigger).to_owned(),
        trigger.fired.to_string(),
        render::minute(trigger.last_ms),
        trigger.workflow.clone(),
        trigger.error.clone(),
    ]
}

fn details(trigger: &v1::Trigger) -> String {
    let settings = trigger.settings.clone().unwrap_or_default();
    let time = |milliseconds: Option<u64>| milliseconds.filter(|time| *time > 0).map(render::duration);
    let flag = |flag: Option<bool>| flag.map(|flag| if flag { "yes" } else { "no" }.to_owned());
    let path = settings.directory.is_none().then(|| format!("/hooks/{}", trigger.name));
    let rows = [
        ("trigger", Some(trigger.name.clone())),
        ("site", Some(trigger.site.clone())),
        ("state", Some(state(trigger).to_owned())),
        ("source", Some(source(&settings))),
        ("path", path),
        ("methods", settings.methods),
        ("header", settings.header),
        ("audience", settings.audience),
        ("largest body", settings.body_bytes_max.map(|bytes| format!("{bytes} bytes"))),
        ("waits for the job", flag(settings.wait)),
        ("delivery header", settings.delivery_header),
        ("recursive", flag(settings.recursive)),
        ("tags", settings.tags),
        ("stable for", time(settings.stable_ms)),
        ("shared", flag(settings.shared)),
        ("cooldown", time(settings.cooldown_ms)),
        ("event type", settings.event_type),
        ("workflow", Some(trigger.workflow.clone())),
        ("principal", Some(trigger.principal.clone())),
        ("events", Some(trigger.fired.to_string())),
        ("last event", views::time(trigger.last_ms)),
        ("last error", Some(trigger.error.clone())),
    ];
    let rows = rows.into_iter().filter_map(|(name, value)| Some((name, value.filter(|value| !value.is_empty())?)));
    render::list(&rows.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::{Long, format};

    fn trigger(settings: v1::TriggerSettings) -> v1::Trigger {
        v1::Trigger {
            name: "orders".to_owned(),
            settings: Some(settings),
            enabled: true,
            fired: 7,
            last_ms: 1_797_773_618_250,
            error: "node-1: cannot read /data/in: No such file or directory (os error 2)".to_owned(),
            workflow: "shop/import:1.0.0".to_owned(),
            ..v1::Trigger::default()
        }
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
            curl(&settings, "http://a")
        };
        let end = r#"-H 'Content-Type: application/json' -d '{"order": 7}' http://a"#;
        assert_eq!(curl("none", "POST,PUT"), format!("curl {end}"));
        assert_eq!(curl("basic", "PUT"), format!(r#"curl -X PUT -u "$SECRET" {end}"#));
        assert_eq!(curl("header", "POST"), format!(r#"curl -H "x-api-key: $SECRET" {end}"#));
        assert!(curl("hmac", "POST").contains("openssl dgst -sha256") && curl("jwt", "POST").contains("Bearer $TOKEN"));
    }
}

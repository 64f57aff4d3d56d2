//! Connections, their sign-in, and deployed connectors.
//!
//! The provider sends the browser back with `GET`. That page only offers a button, so opening a link changes nothing.

use fleet_core::{Error, ErrorKind};
use fleet_operations::Nothing;
use fleet_operations::secrets::connections;
use fleet_operations::secrets::connections::views::{Connection, ConnectionTest, Connector, SignInPage};
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::answer;
use crate::action::{Action, Look, Open, Reversal, Show};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::{SITE, Visit};

/// The path to which providers send the browser back.
pub(super) const RETURN: &str = "/connections/return";

pub(super) const CREATE: Action = Action {
    fields: &["namespace", "name", "type", "settings", "secret"],
    more_fields: &["replace"],
    keywords: || {
        let kinds = "`http`, `email`, `sql`, `sftp`, `ftp`, `google`, `llm`, `microsoft`, `s3`, `slack`, `teams`, `telegram`, or \
                     a deployed connector.";
        let settings =
            "One on each line, such as `url=https://api.example/v1` or `user=robot`. An error names missing ones.";
        json!({
            "type": { "description": kinds },
            "settings": { "description": settings, "type": "array", "items": { "type": "string" }, "default": [] },
            "secret": { "type": "string", "format": "secret-lines" },
        })
    },
    prepare: read_lines,
    ..Action::new(
        "connection_create",
        &connections::CREATE,
        ["New connection", "Store the connection", "The connection is stored"],
    )
};
const TEST: Action = Action::new(
    "connection_test",
    &Show(connections::TEST, finding),
    ["Test", "Test the connection", "The connection is tested"],
);
const SIGN_IN: Action = Action {
    fixable: &["redirectUri"],
    ..Action::new(
        "connection_sign_in",
        &Show(connections::SIGN_IN, provider_link),
        ["Sign in", "Sign in", "Continue at the provider"],
    )
};
const AUTHORIZE: Action = Action {
    fixable: &["state", "code"],
    ..Action::new(
        "connection_authorize",
        &Open(connections::AUTHORIZE, |visit, _| visit.to("/connections")),
        ["Finish the sign-in", "Finish the sign-in", "The connection is signed in"],
    )
};
const DELETE: Action = Action {
    reversal: Reversal::Final("Jobs that need this connection will fail."),
    ..Action::new(
        "connection_delete",
        &connections::DELETE,
        ["Delete", "Delete the connection", "The connection is deleted"],
    )
};
const DEPLOY: Action = Action {
    fields: &["namespace", "file"],
    keywords: || json!({ "file": { "format": "textarea" } }),
    ..Action::new(
        "connector_deploy",
        &connections::DEPLOY,
        ["Deploy a connector", "Deploy the connector", "The connector is deployed"],
    )
};
const WITHDRAW: Action = Action {
    reversal: Reversal::Final("All its versions are deleted."),
    ..Action::new(
        "connector_delete",
        &connections::WITHDRAW,
        ["Delete", "Delete the connector", "The connector is deleted"],
    )
};
pub(super) const ACTIONS: &[Action] = &[CREATE, TEST, SIGN_IN, AUTHORIZE, DELETE, DEPLOY, WITHDRAW];

/// Turns the lines `key=value` into settings. A wrong or repeated line becomes a key, which the site refuses.
fn read_lines(input: &mut Map<String, Value>) {
    if let Some(Value::Array(lines)) = input.get("settings") {
        let mut settings = Map::new();
        for line in lines.iter().filter_map(Value::as_str) {
            match line.split_once('=').filter(|(key, _)| !settings.contains_key(key.trim())) {
                Some((key, value)) => settings.insert(key.trim().to_owned(), value.into()),
                None => settings.insert(format!("{line} (write each KEY=VALUE once)"), "".into()),
            };
        }
        input.insert("settings".to_owned(), settings.into());
    }
    if let Some(Value::String(secret)) = input.get_mut("secret") {
        secret.truncate(secret.trim_end_matches('\n').len());
    }
}

fn return_address(visit: &Visit) -> String {
    format!("{}{RETURN}", visit.base())
}

fn finding(_: &Visit, test: &ConnectionTest, _: &Filled) -> Html {
    html! { p { (text::message(test.finding())) } }
}

fn provider_link(visit: &Visit, page: &SignInPage, _: &Filled) -> Html {
    html! {
        p { "Your application at the provider must allow this redirect address:" }
        (parts::copyable(&return_address(visit)))
        p { a.button.main href=(page.url) rel="noreferrer" { "Open the provider's page" } }
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let rows = visit.read(connections::LIST, Nothing {}).await?.connections;
    let connectors = match visit.may(&connections::CONNECTORS) {
        true => visit.read(connections::CONNECTORS, Nothing {}).await?.connectors,
        false => Vec::new(),
    };

    let back = return_address(&visit);
    let columns = vec![
        Column::new("Name", "name", |one: &Connection| json!(one.full_name())),
        Column::new("Type", "type", |one: &Connection| json!(one.r#type)),
        Column::new("State", "state", |one: &Connection| {
            json!(one.state_text().replace("needs_sign_in", "needs a sign-in"))
        }),
        Column::new("Server", "server", |one: &Connection| json!(one.servers())).wide(),
        Column::buttons(|one: &Connection| {
            let fixed = [("namespace", one.namespace.as_str()), ("name", &one.name), ("redirectUri", &back)];
            html! {
                @if one.has_sign_in() { (SIGN_IN.button(&visit, &fixed, Look::Small)) }
                (TEST.button(&visit, &fixed[..2], Look::Small)) (DELETE.button(&visit, &fixed[..2], Look::Small))
            }
        }),
    ];
    let next_step = "Store a server and its credential once. Tasks use it by name.";
    let empty = notice::empty("No connections yet", next_step, CREATE.button(&visit, &[], Look::Plain));
    let buttons = html! { (DEPLOY.button(&visit, &[], Look::Plain)) (CREATE.button(&visit, &[], Look::Main)) };

    let content = html! {
        (parts::heading(&answer(rows.len(), "connection", &[]), html! {}, buttons))
        @for (one, obstacle) in rows.iter().filter_map(|one| Some((one, one.obstacle()?))) {
            (notice::warning(html! { "Jobs cannot use " (text::name(&one.full_name())) }, text::message(&text::capital(&obstacle)), html! {}))
        }
        section.sheet { (Table::new(&visit, "connections", columns).empty(empty).render(&rows)) }
        @if !connectors.is_empty() { (parts::sheet("Deployed connectors", connector_table(&visit, &connectors))) }
    };
    Ok(Page::new("Connections", content).live(&[]))
}

fn connector_table(visit: &Visit, connectors: &[Connector]) -> Html {
    let columns = vec![
        Column::new("Name", "name", |one: &Connector| json!(format!("{}/{}", one.namespace, one.name))),
        Column::new("Version", "version", |one: &Connector| json!(one.version)),
        Column::new("Operations", "operations", |one: &Connector| json!(one.operations.join(", "))).wide(),
        Column::buttons(|one: &Connector| {
            WITHDRAW.button(visit, &[("namespace", &one.namespace), ("name", &one.name)], Look::Small)
        }),
    ];
    Table::new(visit, "connectors", columns).render(connectors)
}

/// The page to which the provider returns.
pub(super) async fn returned(visit: Visit) -> Result<Page, Error> {
    visit.check(&connections::AUTHORIZE)?;
    let [state, code, error] = ["state", "code", "error"].map(|name| visit.query(name));
    let parts: Vec<&str> = state.rsplitn(4, '.').collect();
    let (&[_, name, namespace, site], false) = (parts.as_slice(), code.is_empty()) else {
        let reason = if error.is_empty() { "it has sent no code".to_owned() } else { text::short(error, 60) };
        return Err(Error::new(ErrorKind::InvalidInput, format!("the provider has not signed you in: {reason}"))
            .with_next_step("Begin again on the page Connections."));
    };

    let fixed = [("namespace", namespace), ("name", name), ("state", state), ("code", code), (SITE, site)];
    let details = html! { "Jobs of the namespace " (text::name(namespace)) " will act with your account." };
    let title = format!("Connect your account as {namespace}/{name}");
    Ok(Page::new("Sign-in", parts::heading(&title, details, AUTHORIZE.button(&visit, &fixed, Look::Main))))
}

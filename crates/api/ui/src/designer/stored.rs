//! The connections and secrets that a field can offer, and the buttons that create one.
//!
//! A list that the visitor may not read, or that is not available now, is never shown as empty. The name is then typed.

use fleet_editor::form::{Control, Field, secrets as references};
use fleet_operations::secrets::connections;
use fleet_operations::secrets::connections::views::Connection;
use fleet_operations::secrets::views::Secret;
use fleet_operations::{Nothing, secrets};
use fleet_workflow::connector::HTTP;
use fleet_workflow::dsl::call::connection::CONNECTED_SERVERS;
use fleet_workflow::validate::credential::is_credential;
use maud::{Html, html};

use super::draft::EditedWorkflow;
use crate::action::{self, Look};
use crate::manage::new_connection;
use crate::parts::text;
use crate::visit::Visit;

/// What the site stores for the namespace of a workflow.
pub(super) struct Stored {
    namespace: String,
    connections: Option<Vec<Connection>>,
    pub(super) secrets: Option<Vec<Secret>>,
}

/// The choices of one field.
pub(super) struct Offer {
    /// Each value with its label.
    pub(super) options: Vec<(String, String)>,
    /// The button that creates a further one.
    pub(super) button: Html,
}

impl Stored {
    pub(super) async fn read(visit: &Visit, draft: &EditedWorkflow) -> Self {
        let namespace = draft.name.as_ref().map(|name| name.namespace.clone()).unwrap_or_default();
        let is_open = |secret: &Secret| secret.namespaces.iter().any(|name| name == "*" || *name == namespace);
        let (connections, secrets) = futures_util::future::join(
            Box::pin(visit.glance(connections::LIST, Nothing {})),
            Box::pin(visit.glance(secrets::LIST, Nothing {})),
        )
        .await;

        let is_own = |connection: &Connection| connection.namespace == namespace;
        let connections = connections.map(|found| found.connections.into_iter().filter(is_own).collect());
        let secrets = secrets.map(|found| found.secrets.into_iter().filter(is_open).collect());
        Self { namespace, connections, secrets }
    }

    /// The choices, if `field` takes a connection or a credential, and their list is known.
    pub(super) fn offer(&self, visit: &Visit, field: &Field) -> Option<Offer> {
        let (mut options, other, button): (Vec<_>, _, _) = match &field.control {
            Control::Connection(kinds) => (
                self.fitting(kinds)?.iter().map(|one| (one.name.clone(), one.name.clone())).collect(),
                format!("{} (missing)", field.value),
                new_connection::button(visit, &self.namespace, kinds.first()?, "", "New connection"),
            ),
            Control::Text | Control::Yaml(_) if is_credential(&field.pointer) => (
                self.secrets.as_ref()?.iter().map(|one| (references::reference(&one.name), one.name.clone())).collect(),
                if field.value.contains("${") { field.value.clone() } else { "Written in the workflow".to_owned() },
                action::button_of("secret_add", visit, &[("namespaces", self.namespace.as_str())], Look::Small),
            ),
            _ => return None,
        };
        if !field.value.is_empty() && options.iter().all(|(value, _)| *value != field.value) {
            options.push((field.value.clone(), other));
        }
        Some(Offer { options, button })
    }

    /// The connections of these types. An HTTP request may also use that of a connector.
    fn fitting(&self, kinds: &[String]) -> Option<Vec<&Connection>> {
        let fits =
            |own: &str| kinds.iter().any(|kind| kind == own || kind == HTTP && !CONNECTED_SERVERS.contains(&own));
        Some(self.connections.as_ref()?.iter().filter(|one| fits(&one.r#type)).collect())
    }

    /// Why a job could not use the connection or the secrets of `field`.
    pub(super) fn warnings(&self, visit: &Visit, field: &Field) -> Html {
        if let Control::Connection(kinds) = &field.control {
            return self.about_connection(visit, kinds, &field.value);
        }
        let Some(stored) = &self.secrets else { return html! {} };
        html! {
            @for name in references::named_in(&field.value) {
                @match stored.iter().find(|secret| secret.name == name) {
                    None => p.warning {
                        "The site stores no secret " code { (text::short(&name, 80)) } " for this namespace. "
                        (action::button_of("secret_add", visit, &[("name", name.as_str()), ("namespaces", self.namespace.as_str())], Look::Small))
                    },
                    Some(secret) => @if secret.is_unusable() {
                        p.warning { "No robot may use " code { (name) } ". Add it to " code { "robot.allow.secrets" } " of a node." }
                    },
                }
            }
        }
    }

    /// Whether `field` is the empty sender of a mail whose connection has no user in its place.
    pub(super) fn lacks_sender(&self, draft: &EditedWorkflow, field: &Field) -> bool {
        let Some(task) = draft.file.pointer(&draft.request.selected) else { return false };
        let mail = match field.pointer.as_str() {
            "/with/from" if task["call"] == "email.send" => &task["with"],
            "/with/notify/from" => &task["with"]["notify"],
            _ => return false,
        };
        let chosen = self.connections.iter().flatten().find(|connection| mail["connection"] == connection.name);
        field.value.is_empty() && chosen.is_some_and(|connection| !connection.settings.contains_key("user"))
    }

    fn about_connection(&self, visit: &Visit, kinds: &[String], name: &str) -> Html {
        let Some(fitting) = self.fitting(kinds) else {
            return html! { p.hint { "The list of connections is not available to you now. Type the name." } };
        };
        let chosen = fitting.into_iter().find(|connection| connection.name == name);
        html! {
            @if chosen.is_none() && !name.is_empty() { p.warning { "Choose a connection, or create one." } }
            @if let Some(obstacle) = chosen.and_then(Connection::obstacle) {
                p.warning {
                    (text::message(&text::capital(&obstacle))) ". "
                    a href=(visit.to("/connections")) target="_blank" { "Open the connections" }
                }
            }
        }
    }
}

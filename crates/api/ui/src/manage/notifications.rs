//! Who is notified when jobs fail: the card of a workflow, queue or schedule, and the table of all.

use fleet_core::{Error, ErrorKind};
use fleet_operations::alerts::notifications::{self, Listing, Rule};
use fleet_operations::alerts::receivers::CREATE;
use fleet_operations::alerts::views::{FailureRule, FailureRules, Receiver};
use fleet_operations::{Declaration, alerts};
use futures_util::future::BoxFuture;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::receivers;
use crate::action::{Action, Look, Outcome, Runs};
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

const TITLE: &str = "Notifications about failures";
const RULE: &[&str] = &["kind", "name", "receiver"];

const ADD: Action = Action {
    fixable: RULE,
    fields: &["receiver"],
    keywords: || {
        let description = "It gets a message when a job fails and is not retried. Many failures are summed up.";
        json!({ "receiver": { "title": "Receiver", "description": description, "x-choices": "receivers" } })
    },
    ..Action::new(
        "notification_add",
        &notifications::ADD,
        ["Notify me when this fails", "Notify about failures", "The receiver is notified about failures"],
    )
};
const REMOVE: Action = Action {
    fixable: RULE,
    ..Action::new(
        "notification_remove",
        &notifications::REMOVE,
        ["Stop", "Stop notifying", "The notification is removed"],
    )
};
pub(super) const ACTIONS: &[Action] = &[ADD, REMOVE];

/// The parameter that names the failures which a new receiver is notified about, such as `queue orders`.
pub(super) const NOTIFICATION: &str = "notification";

/// Creates a receiver, and the notification that [`NOTIFICATION`] asks for.
pub(super) struct CreateAndNotify;

impl Runs for CreateAndNotify {
    fn declaration(&self) -> &Declaration {
        &CREATE.declaration
    }

    fn run<'a>(
        &'a self,
        visit: &'a Visit,
        input: Map<String, Value>,
        _: &'a Filled,
    ) -> BoxFuture<'a, Result<Outcome, Error>> {
        Box::pin(create_and_notify(visit, input))
    }
}

async fn create_and_notify(visit: &Visit, mut input: Map<String, Value>) -> Result<Outcome, Error> {
    let Some(subject) = input.remove(NOTIFICATION) else {
        return visit.submit(CREATE, input).await.map(|_| Outcome::Back);
    };
    let Some((kind, name)) = subject.as_str().and_then(|subject| subject.split_once(' ')) else {
        return Err(Error::new(ErrorKind::InvalidInput, "the notification names no workflow, queue or schedule"));
    };
    visit.check(&notifications::ADD)?;

    let receiver = visit.submit(CREATE, input).await?.name;
    let rule = Rule { kind: kind.to_owned(), name: name.to_owned(), receiver };
    visit.call(notifications::ADD, rule).await.map_err(|error| {
        let message = format!("the receiver is added, but not its notification: {}", error.message);
        Error::new(error.kind, message).with_next_step(format!("Go back, and choose “{}” again.", ADD.label))
    })?;
    Ok(Outcome::Back)
}

/// The card for the `workflow`, `queue` or `schedule` called `name`; nothing if the visitor may not read notifications.
pub(crate) async fn sheet(visit: &Visit, kind: &str, name: &str) -> Html {
    if !visit.may(&notifications::LIST) {
        return html! {};
    }
    let wanted = Listing { kind: Some(kind.to_owned()), name: Some(name.to_owned()) };
    let (found, alerts) = tokio::join!(
        Box::pin(visit.read(notifications::LIST, wanted)),
        Box::pin(visit.glance(alerts::LIST, alerts::Listing { local: true })),
    );
    let found = match found {
        Ok(found) => found,
        Err(error) => return parts::sheet(TITLE, notice::error(&error, html! {})),
    };
    let receivers = alerts.map(|alerts| alerts.receivers);
    let problem = |rule: &FailureRule| {
        let receiver = receivers.iter().flatten().find(|receiver| receiver.name == rule.receiver);
        let error = receiver.and_then(|receiver| receiver.error.as_ref());
        rule.problem.clone().or(error.map(|error| format!("the last message did not arrive: {error}")))
    };
    let content = html! {
        @if found.notifications.is_empty() { p.quiet { "Nobody is notified when a job of this " (kind) " fails." } }
        @else {
            ul.list {
                @for rule in &found.notifications {
                    li {
                        div {
                            a href=(visit.to("/alerts")) { (text::name(&rule.receiver)) }
                            @if let Some(problem) = problem(rule) { div.small { (text::message(&text::capital(&problem))) } }
                        }
                        (remove_button(visit, rule))
                    }
                }
            }
        }
        @if kind == "workflow" && visit.status().is_some_and(|status| !status.other_sites.is_empty()) {
            p.quiet.small { "This covers the jobs that this site runs or sends to other sites. A job that starts at another site, for example by a schedule there, needs a notification at that site." }
        }
        (without_links(&found))
        (adding(visit, [("kind", kind), ("name", name)], &found.notifications, receivers.as_deref()))
    };
    parts::sheet(TITLE, content)
}

/// The way to a further rule for `subject`. `known` are the receivers of the site, if the visitor may read them.
fn adding(visit: &Visit, subject: [(&str, &str); 2], rules: &[FailureRule], known: Option<&[Receiver]>) -> Html {
    let is_free = |receiver: &&Receiver| rules.iter().all(|rule| rule.receiver != receiver.name);
    let free: Vec<&Receiver> = known.unwrap_or_default().iter().filter(is_free).collect();
    let mut fixed = subject.to_vec();
    if let [only] = free[..] {
        fixed.push(("receiver", &only.name));
    }
    let has_none = known.is_some_and(<[Receiver]>::is_empty);
    let create = receivers::create_buttons(visit, &[(NOTIFICATION, &subject.map(|(_, value)| value).join(" "))]);
    html! {
        @if !visit.may(&notifications::ADD) {
        } @else if has_none && parts::is_empty(&create) {
            p.quiet { "The site has no receiver for messages. An administrator can add one on the page Alerts." }
        } @else if has_none {
            details {
                summary.button { (ADD.label) }
                p { "Choose where the messages go." }
                div.buttons { (create) }
            }
        } @else if known.is_none() || !free.is_empty() {
            div.buttons.below { (ADD.button(visit, &fixed, Look::Plain)) }
        }
    }
}

/// The card with all rules, for the page of alerts.
pub(super) async fn all(visit: &Visit) -> Html {
    if !visit.may(&notifications::LIST) {
        return html! {};
    }
    let found = match visit.read(notifications::LIST, Listing::default()).await {
        Ok(found) => found,
        Err(error) => return parts::sheet(TITLE, notice::error(&error, html! {})),
    };
    let columns = vec![
        Column::new("Jobs of", "name", |rule: &FailureRule| json!(format!("{} {}", rule.kind, rule.name))),
        Column::new("Receiver", "receiver", |rule: &FailureRule| json!(rule.receiver)),
        Column::new("Problem", "problem", |rule: &FailureRule| json!(rule.problem)),
        Column::time("Last message", "notifiedAt", visit, |rule: &FailureRule| json!(rule.notified_at)).wide(),
        Column::buttons(|rule: &FailureRule| remove_button(visit, rule)),
    ];
    let none = html! { p.quiet { "None. The page of each workflow, queue and schedule offers “" (ADD.label) "”." } };
    let table = Table::new(visit, "notifications", columns).empty(none).render(&found.notifications);
    parts::sheet(TITLE, html! { (table) (without_links(&found)) })
}

fn remove_button(visit: &Visit, FailureRule { kind, name, receiver, .. }: &FailureRule) -> Html {
    REMOVE.button(visit, &[("kind", kind), ("name", name), ("receiver", receiver)], Look::Small)
}

fn without_links(found: &FailureRules) -> Html {
    let advice = "For links in the messages, set `alerts.link` in fleetd.yaml and reload the configuration.";
    html! { @if !found.links && !found.notifications.is_empty() { p.quiet.small { (text::message(advice)) } } }
}

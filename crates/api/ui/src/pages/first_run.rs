//! What a fleet without jobs offers: example workflows, and how to add a machine.

use fleet_operations::members::tokens;
use fleet_operations::members::tokens::views::CreatedToken;
use fleet_operations::output::time_ms;
use fleet_operations::submission;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use crate::action::{Action, Look, Open, Show};
use crate::designer::recipes;
use crate::parts::form::Filled;
use crate::parts::{self, time};
use crate::visit::Visit;

/// Name, title, description and file.
const EXAMPLES: [[&str; 4]; 3] = [
    [
        "hello",
        "Say hello",
        "One task that creates a greeting.",
        include_str!("../../../../../docs/examples/hello.yaml"),
    ],
    [
        "tour",
        "Watch a job work",
        "A loop, parallel branches and a retry, in about ten seconds.",
        include_str!("../../../../../docs/examples/tour.yaml"),
    ],
    [
        "approval-form",
        "Ask a person",
        "The job waits until you fill in a form.",
        include_str!("../../../../../docs/examples/approval-form.yaml"),
    ],
];

/// The flags that keep a further node apart from those on the same machine.
const SECOND_NODE: &str = "--name extra --data-dir ./fleet-extra --listen 127.0.0.1:7100 --http 127.0.0.1:8100";

const RUN_EXAMPLE: Action = Action {
    fixable: &["example"],
    prepare: example,
    ..Action::new(
        "example",
        &Open(submission::SUBMIT, |visit, job| visit.to("/jobs").below(&job.job_id)),
        ["Run", "Run the example", "The job is submitted"],
    )
};
pub(super) const ADD_MACHINE: Action = Action {
    fields: &["uses", "ttlMs"],
    ..Action::new(
        "add_machine",
        &Show(tokens::CREATE, join_command),
        ["Add a node", "Create a join command", "Start the new node with this command"],
    )
};
pub(super) const ACTIONS: [Action; 2] = [RUN_EXAMPLE, ADD_MACHINE];

/// Replaces the name of an example by its file and input.
fn example(input: &mut Map<String, Value>) {
    let name = input.remove("example").unwrap_or_default();
    if let Some([_, _, _, file]) = EXAMPLES.iter().find(|[other, ..]| name == *other) {
        input.insert("file".to_owned(), (*file).into());
    }
    if name == "approval-form" {
        input.insert("input".to_owned(), json!({ "amount": 900, "accounts": ["travel", "tools"] }));
    }
}

fn join_command(visit: &Visit, token: &CreatedToken, _: &Filled) -> Html {
    let seed =
        visit.status().and_then(|status| status.site.as_ref()?.contacts.first()).map_or("HOST:7000", String::as_str);
    html! {
        @if visit.status().is_some_and(|status| status.dev) {
            p { "This is a development fleet. It accepts only nodes on this machine, and they need no token:" }
            (parts::copyable(&format!("fleetd join --dev --seed {seed} {SECOND_NODE}")))
        } @else {
            (parts::copyable(&format!("fleetd join --seed {seed} --token {}", token.token)))
            @if seed.parse::<std::net::SocketAddr>().is_ok_and(|address| address.ip().is_loopback()) {
                p { "That loopback address works only on the node's own machine. For other machines, start the node with " code { "--advertise HOST:PORT" } "." }
            }
            p { "The token is shown only now. It expires " (time::relative(time_ms(&token.expires_at), visit.now_ms())) "." }
        }
    }
}

/// The examples as cards.
pub(super) fn examples(visit: &Visit) -> Html {
    html! {
        div.cards {
            @for [name, title, description, _] in EXAMPLES {
                article.card {
                    h3 { (title) }
                    p.quiet { (description) }
                    (RUN_EXAMPLE.button(visit, &[("example", name)], if name == "tour" { Look::Main } else { Look::Plain }))
                }
            }
        }
    }
}

pub(super) fn welcome(visit: &Visit) -> Html {
    let own = html! {
        (examples(visit))
        div.buttons { (recipes::button(visit)) }
        p { "Or write your own in the " a href=(visit.to("/designer")) { "designer" } ", or submit a file:" }
        (parts::copyable("fleetctl submit workflow.yaml --watch"))
    };
    let machines = html! {
        p { "With three nodes, jobs continue when one of them fails. Install " code { "fleetd" } " on the machine of each one." }
        p { "“Add a node” creates the command that joins it:" }
        p { code { "fleetd join --seed HOST:7000 --token TOKEN" } }
    };
    html! { div.columns { (parts::sheet("Run your first job", own)) (parts::sheet("Add nodes", machines)) } }
}

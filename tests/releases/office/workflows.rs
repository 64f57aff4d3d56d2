//! The workflows of the office. Their steps note their names, as those in `jobs.rs`.

use serde_json::{Value, json};

use crate::releases::jobs::{listen, named, shell, step, with, workflow};

/// The value of the stored secret `pin`.
pub(super) const PIN: &str = "the stored pin";

/// A task that fails until the file `open` is next to the list of steps.
fn gate(name: &str) -> Value {
    shell(name, r#"test -e "${STEPS%/*}/open" && echo "$1" >> "$STEPS""#)
}

/// A task that returns the secret `pin` in capitals, which are not masked.
fn use_pin() -> Value {
    let environment = json!({ "PIN": "${ $secrets.pin }" });
    json!({ "run": { "shell": { "command": r#"printf %s "$PIN" | tr a-z A-Z"#, "environment": environment } } })
}

fn with_pin(workflow: Value) -> Value {
    with(workflow, "use", json!({ "secrets": ["steps", "pause", "pin"] }))
}

/// The workflows in the catalog.
pub(super) fn deployed() -> [Value; 4] {
    [
        workflow("payment", &[step("payment/reserve"), gate("payment/bank"), step("payment/book")]),
        with_pin(workflow("letter", &[step("letter/1"), use_pin()])),
        with_pin(workflow("order", &[step("order/1"), use_pin()])),
        with_pin(workflow("regular", &[use_pin()])),
    ]
}

/// A playbook with a schedule that no test waits for.
pub(super) fn playbook() -> Value {
    let mut playbook = with(named("inventory"), "schedule", json!({ "cron": "0 7 29 2 *" }));
    playbook["document"]["namespace"] = "fleet".into();
    let read = json!({ "call": "fleet/queue-get", "with": { "queue": "payments" }, "output": { "as": "${ .name }" } });
    with(playbook, "do", json!([{ "read": read }]))
}

/// Fails at its second task. A retry from there waits for the event `proceed`.
pub(super) fn interrupted() -> Value {
    workflow("interrupted", &[step("interrupted/1"), gate("interrupted/2"), listen("proceed"), step("interrupted/3")])
}

/// Waits for the event `unlock`, and then uses the stored secret.
pub(super) fn locked() -> Value {
    with_pin(workflow("locked", &[listen("unlock"), use_pin()]))
}

/// Waits until somebody with the role `finance` selects an account.
pub(super) fn expense() -> Value {
    let form =
        json!({ "type": "object", "properties": { "account": { "enum": ["travel"] } }, "required": ["account"] });
    let ask =
        json!({ "call": "approval", "with": { "title": "Pay?", "by": "finance", "within": "PT24H", "form": form } });
    workflow("expense", &[step("expense/1"), ask])
}

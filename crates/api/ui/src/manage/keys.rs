//! The API keys of the site.

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{answer, count_in, extended, only_here, settings, shown_once};
use crate::action::{Action, Look, Reversal, Then};
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::json_table::{Column, Table};
use crate::parts::{notice, text, time};
use crate::visit::Visit;

/// The heading mentions keys that expire within this time.
const WEEK_MS: u64 = 7 * 24 * 3_600_000;

const CREATE: Action = Action {
    fields: &["name", "role", "ttlMs"],
    more_fields: &["scope"],
    keywords: || json!({ "ttlMs": { "title": "Lifetime" } }),
    then: Then::Show(created),
    ..Action::new("key_create", &fleet_operations::keys::CREATE, ["New key", "Create the key", "The key is created"])
};
const ROTATE: Action = Action {
    fields: &["overlapMs", "ttlMs"],
    keywords: CREATE.keywords,
    reversal: Reversal::Final("You get a new key with the same role. The old one is revoked after the overlap."),
    then: Then::Show(created),
    ..Action::new("key_rotate", &fleet_operations::keys::ROTATE, ["Rotate", "Rotate the key", "This is the new key"])
};
const REVOKE: Action = Action {
    reversal: Reversal::Final("Programs that use this key lose their access."),
    ..Action::new("key_revoke", &fleet_operations::keys::REVOKE, ["Revoke", "Revoke the key", "The key is revoked"])
};
pub(super) const ACTIONS: &[Action] = &[CREATE, ROTATE, REVOKE];

fn created(visit: &Visit, key: &Value, _: &Filled) -> Markup {
    html! {
        (shown_once(key.text("key")))
        p.quiet {
            "The key " (text::name(key.text("name"))) " has the role " (text::name(key.text("role"))) " and expires "
            (time::relative(key.time("expiresAt"), visit.now_ms())) "."
        }
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "API keys") {
        return Ok(page);
    }
    let found = visit.read_json("key list", json!({})).await?;
    let mut rows = extended(found.items("keys"), |key| json!({ "appliesTo": settings::scope(&key["scope"]) }));
    rows.sort_by_key(|key| key["state"] != "valid");
    let columns = vec![
        Column::new("Name", "name").cell(|key| {
            html! { (text::name(key.text("name"))) @if key["kind"] != "key" { " " span.quiet.small { (key.text("kind")) } } }
        }),
        Column::new("Id", "keyId").cell(|key| text::name(&text::short(key.text("keyId"), 8))).narrow().wide(),
        Column::new("Role", "role"),
        Column::new("Applies to", "appliesTo").wide(),
        Column::state("State", "state"),
        Column::time("Last used", "lastUsedAt", &visit).wide(),
        Column::time("Expires", "expiresAt", &visit).wide(),
        Column::buttons(|key| {
            let fixed = [("key", key.text("keyId"))];
            html! {
                @if key["state"] == "valid" {
                    @if key["kind"] == "key" { (ROTATE.button(&visit, &fixed, Look::Small)) }
                    (REVOKE.button(&visit, &fixed, Look::Small))
                }
            }
        }),
    ];
    let next_step = "A program needs a key to call the fleet.";
    let empty = notice::empty("No keys yet", next_step, CREATE.button(&visit, &[], Look::Plain));
    let expires = |key: &&Value| key.time("expiresAt").is_some_and(|at| at < visit.now_ms() + WEEK_MS);
    let expiring = rows.iter().filter(|key| key["state"] == "valid").filter(expires).count();
    let title = answer(count_in(&rows, &["valid"]), "valid key", &[(expiring, "expiring within a week")]);
    let content = html! {
        (settings::top(&visit, &title, CREATE.button(&visit, &[], Look::Main)))
        section.sheet { (Table::new(&visit, "keys", columns).empty(empty).render(&rows)) }
    };
    Ok(Page::new("API keys", content).live(&[]))
}

//! The API keys of the site.

use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::accounts::keys;
use fleet_operations::accounts::views::{CreatedKey, Key, KeyState};
use fleet_operations::output::time_ms;
use maud::{Html, html};
use serde_json::json;

use super::{answer, only_here, settings, shown_once};
use crate::action::{Action, Look, Reversal, Show};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{notice, text, time};
use crate::visit::Visit;

/// The heading mentions keys that expire within this time.
const WEEK_MS: u64 = 7 * 24 * 3_600_000;

const CREATE: Action = Action {
    fields: &["name", "role", "ttlMs"],
    more_fields: &["scope"],
    keywords: || json!({ "ttlMs": { "title": "Lifetime" }, "role": { "x-choices": "roles" } }),
    ..Action::new("key_create", &Show(keys::CREATE, created), ["New key", "Create the key", "The key is created"])
};
const ROTATE: Action = Action {
    fields: &["overlapMs", "ttlMs"],
    keywords: CREATE.keywords,
    reversal: Reversal::Final("You get a new key with the same role. The old one is revoked after the overlap."),
    ..Action::new("key_rotate", &Show(keys::ROTATE, created), ["Rotate", "Rotate the key", "This is the new key"])
};
const REVOKE: Action = Action {
    reversal: Reversal::Final("Programs that use this key lose their access."),
    ..Action::new("key_revoke", &keys::REVOKE, ["Revoke", "Revoke the key", "The key is revoked"])
};
pub(super) const ACTIONS: &[Action] = &[CREATE, ROTATE, REVOKE];

fn expires_ms(key: &Key) -> Option<u64> {
    time_ms(&key.expires_at)
}

fn created(visit: &Visit, CreatedKey { key: secret, info: key }: &CreatedKey, _: &Filled) -> Html {
    html! {
        (shown_once(secret))
        p.quiet {
            "The key " (text::name(&key.name)) " has the role " (text::name(&key.role)) " and expires "
            (time::relative(expires_ms(key), visit.now_ms())) "."
        }
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "API keys") {
        return Ok(page);
    }
    let mut rows = visit.read(keys::LIST, Nothing {}).await?.keys;
    rows.sort_by_key(|key| key.state != KeyState::Valid);
    let columns = vec![
        Column::new("Name", "name", |key: &Key| json!(key.name)).cell(|key| {
            html! { (text::name(&key.name)) @if key.kind != "key" { " " span.quiet.small { (key.kind) } } }
        }),
        Column::new("Id", "keyId", |key: &Key| json!(key.key_id))
            .cell(|key| text::name(&text::short(&key.key_id, 8)))
            .narrow()
            .wide(),
        Column::new("Role", "role", |key: &Key| json!(key.role)),
        Column::new("Applies to", "appliesTo", |key: &Key| json!(settings::scope(&key.scope))).wide(),
        Column::state("State", "state", |key: &Key| json!(key.state)),
        Column::time("Last used", "lastUsedAt", &visit, |key: &Key| json!(key.last_used_at)).wide(),
        Column::time("Expires", "expiresAt", &visit, |key: &Key| json!(key.expires_at)).wide(),
        Column::buttons(|key: &Key| {
            let fixed = [("key", key.key_id.as_str())];
            html! {
                @if key.state == KeyState::Valid {
                    @if key.kind == "key" { (ROTATE.button(&visit, &fixed, Look::Small)) }
                    (REVOKE.button(&visit, &fixed, Look::Small))
                }
            }
        }),
    ];
    let next_step = "A program needs a key to call the fleet.";
    let empty = notice::empty("No keys yet", next_step, CREATE.button(&visit, &[], Look::Plain));
    let valid = || rows.iter().filter(|key| key.state == KeyState::Valid);
    let expiring = valid().filter_map(expires_ms).filter(|at| *at < visit.now_ms() + WEEK_MS).count();
    let title = answer(valid().count(), "valid key", &[(expiring, "expiring within a week")]);
    let content = html! {
        (settings::top(&visit, &title, CREATE.button(&visit, &[], Look::Main)))
        section.sheet { (Table::new(&visit, "keys", columns).empty(empty).render(&rows)) }
    };
    Ok(Page::new("API keys", content).live(&[]))
}

//! The health checks of the site of this node, and how to recover it.

use fleet_operations::checks::DOCTOR;
use fleet_operations::checks::views::{Check, CheckResult};
use fleet_operations::shortlist::Shortlist;
use maud::{Html, html};

use crate::manage::answer;
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// Checks that are shown. Those with a problem come first.
const CHECKS_MAX: usize = 300;

/// Runs the checks on all nodes, which takes seconds.
pub(crate) async fn checks(visit: &Visit) -> Html {
    // Not `read`, which gives up early without a leader. The checks matter most then.
    match visit.call(DOCTOR, Shortlist::default()).await {
        Ok(found) => list(visit, &found.checks),
        Err(error) => notice::error(&error, html! {}),
    }
}

/// A card with the results of `checks`.
pub(crate) fn list(visit: &Visit, checks: &[Check]) -> Html {
    let mut checks: Vec<&Check> = checks.iter().collect();
    checks.sort_by_key(|check| {
        (check.result != CheckResult::Fail, check.result != CheckResult::Warn, check.result == CheckResult::Ok)
    });
    let count = |result: CheckResult| checks.iter().filter(|check| check.result == result).count();
    let notable = [
        (count(CheckResult::Fail), "failed"),
        (count(CheckResult::Warn), "with a warning"),
        (count(CheckResult::Manual), "manual"),
    ];
    let title = answer(checks.len(), "check", &notable);
    let list = html! {
        ul.list {
            @for check in checks.iter().take(CHECKS_MAX) { (item(check)) }
        }
        div.foot { a href=(visit.here()) { "Check again" } }
    };
    parts::sheet(&title, list)
}

pub(super) fn recovery(site: &str) -> Html {
    let content = html! {
        p {
            "If most voting nodes are lost for good, the site can continue with the remaining ones. "
            "This command shows what would be lost, and asks before it changes anything:"
        }
        (parts::copyable(&format!("fleetctl site recover --site {site}")))
        p.hint { "The steps are in the manual: " code { "docs/operations/lost-majority.md" } }
    };
    parts::sheet("Recovery", content)
}

/// A check in a list.
pub(crate) fn item(check: &Check) -> Html {
    html! {
        li {
            div {
                strong { (text::name(&text::label(&check.name))) } " " span.quiet { (text::name(check.node.as_deref().unwrap_or_default())) }
                div { (text::message(&check.detail)) }
                div.quiet { (text::message(check.next_step.as_deref().unwrap_or_default())) }
            }
            (state::badge(&check.result))
        }
    }
}

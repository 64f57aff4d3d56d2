//! The jobs that wait for another site or run there.

use maud::{Markup, html};
use serde_json::{Value, json};

use crate::action::{self, Action, Look, Reversal};
use crate::address::Address;
use crate::fields::Fields;
use crate::pages::{jobs, sites};
use crate::parts::json_table::{Column, PAGE_ROWS, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

pub(super) const ABANDON: Action = Action {
    reversal: Reversal::Final("The job is queued here again. If the other site has started it, it runs twice."),
    ..Action::new(
        "outbox_abandon",
        &fleet_operations::jobs::OUTBOX_ABANDON,
        ["Run here", "Run the job here", "The job is queued here"],
    )
};

pub(super) async fn jobs(visit: &Visit, site: &Value) -> Markup {
    let input = json!({ "to": site["name"], "limit": PAGE_ROWS, "page": visit.query("page") });
    let found = match visit.read_json("outbox list", input).await {
        Ok(found) => found,
        Err(_) if !visit.may_json("outbox list") => return html! {},
        Err(error) => return notice::error(&error, html! {}),
    };
    let is_away = sites::is_disconnected(site) || site["state"] == "removed";
    let columns = vec![
        Column::new("Job", "workflow").cell(jobs::name),
        Column::new("Id", "jobId").hidden(),
        Column::state("State", "state"),
        Column::new("Reason", "reason").cell(|job| html! { span.whole { (text::name(job.text("reason"))) } }).wide(),
        Column::time("Sent", "since", visit).wide(),
        Column::buttons(|job| {
            let fixed = [("job", job.text("jobId"))];
            // A recall needs the reply of a site that may have received the job.
            match job.flag("accepted") || job["wish"].is_string() || site["state"] == "removed" {
                false => action::button_of("job_recall", visit, &fixed, Look::Small),
                true if is_away => ABANDON.button(visit, &fixed, Look::Small),
                true => html! {},
            }
        }),
    ];
    let table = Table::new(visit, "outbox", columns)
        .link(|job| Address::new("/jobs").below(job.text("jobId")))
        .without_search()
        .next(&found["next"])
        .empty(html! { p.quiet { "No job from here waits for this site or runs there." } });
    parts::sheet("Jobs for this site", table.render(found.items("jobs")))
}

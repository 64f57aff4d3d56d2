//! The jobs that wait for another site or run there.

use fleet_operations::jobs::OUTBOX_ABANDON;
use fleet_operations::jobs::outbox::views::OutboxJob;
use fleet_operations::jobs::outbox::{OUTBOX_LIST, Page};
use fleet_operations::members::sites::views::{Site, SiteState};
use fleet_operations::workflow_names::without_version;
use maud::{Html, html};
use serde_json::json;

use crate::action::{self, Action, Look, Reversal};
use crate::address::Address;
use crate::pages::sites;
use crate::parts::table::{Column, PAGE_ROWS, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

pub(super) const ABANDON: Action = Action {
    reversal: Reversal::Final(
        "The job is queued here again, unless it is being cancelled. If the other site has started it, it runs twice.",
    ),
    ..Action::new("outbox_abandon", &OUTBOX_ABANDON, ["Run here", "Run the job here", "The job is back at this site"])
};

fn id(job: &OutboxJob) -> &str {
    job.job_id.as_deref().unwrap_or_default()
}

fn name(job: &OutboxJob) -> Html {
    let workflow = without_version(&job.workflow);
    html! { (text::name(workflow)) " " span.quiet.small.wide { (text::name(text::short_id(id(job)))) } }
}

pub(super) async fn jobs(visit: &Visit, site: &Site) -> Html {
    let page = Some(visit.query("page").to_owned()).filter(|page| !page.is_empty());
    let found = match visit.read(OUTBOX_LIST, Page { to: site.name.clone(), limit: PAGE_ROWS as u32, page }).await {
        Ok(found) => found,
        Err(_) if !visit.may(&OUTBOX_LIST) => return html! {},
        Err(error) => return notice::error(&error, html! {}),
    };
    let is_away = sites::is_disconnected(site) || site.state == SiteState::Removed;
    let columns = vec![
        Column::new("Job", "workflow", |job: &OutboxJob| json!(job.workflow)).cell(name),
        Column::new("Id", "jobId", |job: &OutboxJob| json!(job.job_id)).hidden(),
        Column::state("State", "state", |job: &OutboxJob| json!(job.state)),
        Column::new("Reason", "reason", |job: &OutboxJob| json!(job.reason))
            .cell(|job| html! { span.whole { (text::name(job.reason.as_deref().unwrap_or_default())) } })
            .wide(),
        Column::time("Sent", "since", visit, |job: &OutboxJob| json!(job.since)).wide(),
        Column::buttons(|job: &OutboxJob| {
            let fixed = [("job", id(job))];
            // A recall needs the reply of a site that may have received the job.
            match job.accepted || job.wish.is_some() || site.state == SiteState::Removed {
                false => action::button_of("job_recall", visit, &fixed, Look::Small),
                true if is_away => ABANDON.button(visit, &fixed, Look::Small),
                true => html! {},
            }
        }),
    ];
    let table = Table::new(visit, "outbox", columns)
        .link(|job| Address::new("/jobs").below(id(job)))
        .without_search()
        .next(found.next.as_deref())
        .empty(html! { p.quiet { "No job from here waits for this site or runs there." } });
    parts::sheet("Jobs for this site", table.render(&found.jobs))
}

//! One search for jobs, workflows, queues, schedules and pages. Ctrl-K shows its results in a dialog.

use fleet_core::Error;
use fleet_operations::input::Text;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::workflows;
use maud::{Html, html};

use super::{jobs, workflow};
use crate::address::Address;
use crate::manage::schedules;
use crate::page::{Page, navigation};
use crate::parts::filter::{self, Filter};
use crate::parts::{self, state, text};
use crate::visit::Visit;

/// Results of each kind.
const FOUND_MAX: usize = 6;

/// The pages, workflows, queues and schedules with `wanted` in their names: kind, name and address.
async fn named(visit: &Visit, wanted: &str) -> Vec<(&'static str, String, Address)> {
    let (deployed, queues, scheduled) = tokio::join!(
        Box::pin(visit.glance(workflows::LIST, workflows::List::default())),
        Box::pin(visit.glance_at_queues()),
        Box::pin(schedules::all(visit)),
    );
    let names = deployed.as_ref().map(|all| workflows::names(&all.workflows)).unwrap_or_default();
    let below = |section: &str, name: &str| (name.to_owned(), visit.to(section).below(name));
    let kinds: [(&str, Vec<_>); 4] = [
        ("page", navigation::sections(visit).map(|(path, label, ..)| ((*label).to_owned(), visit.to(path))).collect()),
        ("workflow", names.iter().map(|name| ((*name).to_owned(), workflow::address(visit, name))).collect()),
        ("queue", queues.iter().flat_map(|all| &all.queues).map(|one| below("/queues", &one.name)).collect()),
        ("schedule", scheduled.iter().flatten().map(|one| below("/schedules", &one.name)).collect()),
    ];
    let wanted = wanted.to_lowercase();
    let mut found = Vec::new();
    for (kind, all) in kinds {
        let matching = all.into_iter().filter(|(name, _)| name.to_lowercase().contains(&wanted));
        found.extend(matching.take(FOUND_MAX).map(|(name, address)| (kind, name, address)));
    }
    found
}

async fn results(visit: &Visit, wanted: &str) -> Html {
    let latest = fleet_operations::jobs::Page::latest(Conditions::default(), FOUND_MAX as u32);
    let search = fleet_operations::jobs::Page { search: Text(wanted.to_owned()), ..latest };
    let (named, found) =
        tokio::join!(Box::pin(named(visit, wanted)), Box::pin(visit.glance(fleet_operations::jobs::LIST, search)));
    let is_complete = found.as_ref().is_some_and(|found| found.next.is_none());
    let found = found.unwrap_or_default().jobs;
    html! {
        ul.list {
            @for (kind, name, address) in &named { li { a href=(address) { (text::name(name)) } span.quiet { (kind) } } }
            @for job in &found { li { a href=(jobs::address(visit, job)) { (jobs::name(job)) } (state::badge(&job.state)) } }
            @if !is_complete { li { a href=(visit.to("/jobs").with("search", wanted)) { "Search all jobs" } } }
            @else if named.is_empty() && found.is_empty() { li.quiet { "Nothing matches." } }
        }
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let wanted = visit.query("q").trim();
    let content = html! {
        (parts::heading("Search", html! {}, html! {}))
        section.sheet {
            (filter::bar(&visit, &[Filter::Text("q", "Reference, workflow, error, id or page")]))
            div #results { @if !wanted.is_empty() { (results(&visit, wanted).await) } }
        }
    };
    Ok(Page::new("Search", content))
}

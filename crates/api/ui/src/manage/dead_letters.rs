//! The jobs that failed after all retries, and about which nobody has decided yet.

use fleet_core::Error;
use fleet_operations::jobs::views::{Job, Jobs};
use maud::html;
use serde_json::{Map, Value, json};

use crate::page::Page;
use crate::pages::causes;
use crate::pages::jobs::{self, DISCARD, RESOLVE, RETRY};
use crate::parts::filter::{self, Filter};
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

const FILTERS: [&str; 3] = ["queue", "workflow", "error"];
/// Causes that are listed above the jobs.
const CAUSES_MAX: usize = 8;

/// The heading for `count` jobs, which may not be all.
fn answer(count: usize, is_partial: bool) -> String {
    match (count, is_partial) {
        (0, false) => "No dead letters".to_owned(),
        (0, true) => "Dead letters".to_owned(),
        (_, false) => text::count(count, "dead letter"),
        (_, true) => format!("At least {}", text::count(count, "dead letter")),
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let given = FILTERS.map(|name| (name, visit.query(name).trim())).into_iter().filter(|(_, text)| !text.is_empty());
    let mut conditions: Map<String, Value> = given.map(|(name, text)| (name.to_owned(), text.into())).collect();
    let is_filtered = !conditions.is_empty();
    conditions.extend([("state".to_owned(), json!(["dead_lettered"])), ("unresolved".to_owned(), true.into())]);
    let (Jobs { jobs: rows, next }, refusal) = jobs::find(&visit, &conditions).await?;
    let all = match fleet_operations::parse(Value::Object(conditions.clone())) {
        Ok(conditions) if refusal.is_none() => jobs::latest(&visit, conditions, causes::READ_MAX).await,
        _ => None,
    };
    let files = Box::pin(super::queues::batches::of_jobs(&visit, &rows)).await;
    let listed = visit.glance_at_queues().await;
    let names: Vec<&str> = listed.iter().flat_map(|listed| &listed.queues).map(|queue| queue.name.as_str()).collect();
    let empty = match (&refusal, next.is_some(), is_filtered) {
        (Some(error), ..) => notice::error(error, html! {}),
        (None, true, _) => notice::empty("None among 10,000 jobs", "“Next” searches older jobs.", html! {}),
        (None, false, true) => notice::empty("No dead letter matches", "Change or clear the filters.", html! {}),
        (None, false, false) => notice::empty(
            "Nothing needs a decision",
            "A job of a queue appears here when it has failed after all retries.",
            html! { a.button href=(visit.to("/jobs").with("state", jobs::FAILED.join(","))) { "Show all failed jobs" } },
        ),
    };
    let columns = vec![
        jobs::name_column("Job"),
        Column::new("Id", "jobId", |job: &Job| json!(job.job_id)).hidden(),
        jobs::cause_column("Reason"),
        Column::new("Queue", "queue", |job: &Job| json!(job.queue)).narrow().wide(),
        Column::time("Failed", "endedAt", &visit, |job: &Job| json!(job.ended_at)).wide(),
    ];
    let table = Table::new(&visit, "jobs", columns).link(|job| jobs::address(&visit, job));
    let table = jobs::selectable(&visit, table.without_search().next(next.as_deref()).empty(empty));
    let (count, is_partial) = all.as_ref().map_or((rows.len(), true), |all| (all.jobs.len(), all.next.is_some()));
    let groups = all.as_ref().map(|all| causes::groups(&all.jobs)).unwrap_or_default();
    let mut filters = vec![Filter::Text("error", "Search errors"), Filter::Suggesting("queue", "Queue", &names)];
    filters.extend((!visit.query("workflow").is_empty()).then_some(Filter::Text("workflow", "Workflow")));
    let content = html! {
        (parts::heading(&answer(count, is_partial), html! { @if is_filtered { span.quiet { "for these filters" } } }, html! {}))
        (files)
        @if groups.len() < count && visit.query("error").is_empty() {
            (parts::sheet("By cause", causes::table(&visit, "Workflow", &groups[..groups.len().min(CAUSES_MAX)], &visit.here().without("page"))))
        }
        section.sheet {
            (filter::bar(&visit, &filters))
            @if !rows.is_empty() { (jobs::controls(&visit, &[RETRY, RESOLVE, DISCARD], &conditions)) }
            (table.render(&rows))
        }
    };
    Ok(refusal.iter().fold(Page::new("Dead letters", content).live(&["job"]), Page::failing))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heading_claims_no_total_for_one_page_of_several() {
        assert_eq!([answer(0, false), answer(0, true)], ["No dead letters", "Dead letters"]);
        assert_eq!([answer(1, false), answer(50, true)], ["1 dead letter", "At least 50 dead letters"]);
    }
}

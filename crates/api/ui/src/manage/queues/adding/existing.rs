//! Finds the items of a preview that the queue has already, by their references.

use fleet_operations::input::Text;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::{LIST, Page};
use futures_util::future::join_all;

use super::checking::Checked;
use crate::visit::Visit;

/// Items whose references are looked up. Each needs a request.
const ITEMS_MAX: usize = 512;
/// Requests at the same time.
const READ_AT_ONCE: usize = 32;

/// What is known about the references of the valid items.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Existing {
    /// The items whose reference a job has.
    pub(super) count: u64,
    /// The items whose reference was not looked up.
    pub(super) unchecked: u64,
}

pub(super) async fn find(visit: &Visit, checked: &Checked) -> Existing {
    if checked.preview.corrections > 0 || checked.preview.items.iter().all(|item| item.reference.is_empty()) {
        return Existing::default();
    }
    let mut existing = Existing { count: 0, unchecked: checked.preview.valid };
    let Some(workflow) = &checked.workflow else { return existing };

    let references: Vec<&str> =
        checked.requests.iter().flatten().flatten().take(ITEMS_MAX).map(|item| item.reference.as_str()).collect();
    for some in references.chunks(READ_AT_ONCE) {
        let found = join_all(some.iter().map(|reference| has_job(visit, workflow, reference))).await;
        for is_taken in found.into_iter().flatten() {
            existing.count += u64::from(is_taken);
            existing.unchecked -= 1;
        }
    }
    existing
}

/// Whether a job of `workflow` has `reference` in the queue; `None` if the visitor cannot find out.
async fn has_job(visit: &Visit, workflow: &str, reference: &str) -> Option<bool> {
    if reference.is_empty() {
        return Some(false);
    }
    let [workflow, queue, reference] = [workflow, visit.segment("name"), reference].map(|text| Text(text.to_owned()));
    let conditions = Conditions { workflow, queue, reference, ..Conditions::default() };
    Some(!visit.glance(LIST, Page::latest(conditions, 1)).await?.jobs.is_empty())
}

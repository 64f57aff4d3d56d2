//! Finds in the journal of a source why its list may lack items. Nobody looks at source jobs, so the trigger says it. Pure.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::Digest;
use fleet_workflow::machine::event::{Event, Outcome, warnings_of};

/// The members in which tools and connectors return lists.
const LISTS: [&str; 4] = ["rows", "entries", "messages", "items"];

/// What the steps of one source job and its children have reported.
#[derive(Default)]
pub(super) struct Doubts {
    first_warning: Option<String>,
    has_more: bool,
    /// Whether a step has changed the state between jobs, where a source may keep a cursor.
    pub(super) has_changed_state: bool,
    /// The different pages of lists with a `total`, with their lengths, by that total. A source may read page by page.
    pages_by_total: BTreeMap<u64, BTreeSet<(Digest, u64)>>,
}

impl Doubts {
    pub(super) fn add(&mut self, event: &Event) {
        self.first_warning = self.first_warning.take().or_else(|| warnings_of(event));
        let Event::EffectEnded { outcome: Outcome::Ok(result), .. } = event else { return };
        self.has_changed_state |= result["changed"] == true && result["version"].is_u64();
        let Some(list) = LISTS.iter().find_map(|key| result[key].as_array()) else { return };

        self.has_more |= result["more"] == true;
        let length = list.len() as u64;
        // Beside `items`, a service's `total` may be a price.
        let total = result["total"].as_u64().filter(|_| result["items"].is_null());
        if let Some(total) = total.filter(|total| result["count"] == length && length < *total) {
            self.pages_by_total.entry(total).or_default().insert((Digest::of(result.to_string().as_bytes()), length));
        }
    }

    /// Whether the source has read only a part of a list.
    pub(super) fn is_cut(&self) -> bool {
        let read = |pages: &BTreeSet<(Digest, u64)>| pages.iter().map(|(_, length)| length).sum::<u64>();
        self.has_more || self.pages_by_total.iter().any(|(total, pages)| read(pages) < *total)
    }

    pub(super) fn problem(self) -> Option<String> {
        if self.is_cut() {
            let problem =
                "it has read only a part of a list, so new items may be missed; raise `limit`, or add a condition";
            return Some(problem.to_owned());
        }
        self.first_warning.map(|warning| format!("a task warns: {warning}"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn problem(results: &[Value]) -> String {
        let mut doubts = Doubts::default();
        for result in results {
            let event =
                json!({"event": "effectEnded", "path": "a", "startedMs": 0, "atMs": 0, "outcome": {"ok": result}});
            doubts.add(&serde_json::from_value(event).unwrap());
        }
        doubts.problem().unwrap_or_default()
    }

    #[test]
    fn cut_lists_are_found_unless_the_source_reads_on() {
        let rows = |count: usize| json!({"rows": vec![0; count], "count": count, "total": 5});
        let entries = |more: bool| json!({"entries": [], "more": more});
        for results in [[rows(3), rows(3)], [entries(true), entries(false)]] {
            assert!(problem(&results).contains("only a part"));
        }
        assert_eq!(problem(&[rows(3), rows(2), entries(false), json!({"controls": [], "more": true})]), "");
    }

    #[test]
    fn warnings_of_tools_count_but_similar_data_does_not() {
        let warned = json!({"warningDetails": [{"kind": "damaged", "text": "a row is lost"}]});
        assert_eq!(problem(&[warned, json!(1)]), "a task warns: a row is lost (damaged)");
        assert_eq!(problem(&[json!({"warnings": ["frost"], "items": [1, 2], "count": 2, "total": 90})]), "");
    }
}

//! All tables of the state, for code that treats them alike: backups and excerpts.

use std::sync::LazyLock;

use fleet_store::TableLayout;
use fleet_store::tables::{BLOB_USES, EXCERPT};

use crate::table::{Coverage, Declaration};
use crate::{
    accounts, approvals, documents, events, graphs, jobs, members, moves, queues, retries, schedules, site, sites,
    state, time, triggers,
};

const OF_FEATURES: &[&[Declaration]] = &[
    accounts::tables::DECLARATIONS,
    approvals::tables::DECLARATIONS,
    documents::tables::DECLARATIONS,
    events::tables::DECLARATIONS,
    graphs::tables::DECLARATIONS,
    jobs::tables::DECLARATIONS,
    members::tables::DECLARATIONS,
    moves::tables::DECLARATIONS,
    queues::tables::DECLARATIONS,
    retries::tables::DECLARATIONS,
    schedules::tables::DECLARATIONS,
    site::tables::DECLARATIONS,
    sites::tables::DECLARATIONS,
    state::tables::DECLARATIONS,
    time::tables::DECLARATIONS,
    triggers::tables::DECLARATIONS,
];

const OF_STORE: &[Declaration] = &[
    Declaration { layout: *BLOB_USES.layout(), backup: Coverage::All },
    Declaration { layout: *EXCERPT.layout(), backup: Coverage::All },
];

/// The tables of all features, from which an excerpt is taken.
pub static LAYOUTS: LazyLock<Vec<TableLayout>> =
    LazyLock::new(|| OF_FEATURES.iter().copied().flatten().map(|table| table.layout).collect());

/// The table with this `number`.
pub fn by_number(number: u8) -> Option<&'static Declaration> {
    all().find(|table| table.layout.number == number)
}

fn all() -> impl Iterator<Item = &'static Declaration> {
    OF_FEATURES.iter().copied().flatten().chain(OF_STORE)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn no_table_number_is_used_twice() {
        let mut names = BTreeMap::from([(0, "the applied position")]);
        for TableLayout { number, name, .. } in all().map(|table| table.layout) {
            assert_eq!(names.insert(number, name), None, "`{name}` has the number {number} of another table");
        }
    }
}

//! Limits the text that one conversion writes. A small file can ask for many copies of a large value.

use std::cell::Cell;

use fleet_workflow::source::MAX_DEFINITION_BYTES;

use super::report::{Place, Report};

/// More than a definition may have, because a value is counted again in each larger part that contains it.
const BYTES_MAX: usize = 8 * MAX_DEFINITION_BYTES;

#[derive(Debug, Default)]
pub(super) struct Budget {
    spent_bytes: Cell<usize>,
}

impl Budget {
    /// Counts bytes, and returns whether the conversion may continue. If not, the caller may return any value.
    pub(super) fn charge(&self, bytes: usize) -> bool {
        self.spent_bytes.set(self.spent_bytes.get().saturating_add(bytes));
        !self.is_spent()
    }

    pub(super) fn is_spent(&self) -> bool {
        self.spent_bytes.get() > BYTES_MAX
    }

    /// `None`, with an error in the report, if the budget is spent.
    pub(super) fn check(&self, place: &Place, report: &mut Report) -> Option<()> {
        if self.is_spent() {
            report.error(place, "LIMIT_EXCEEDED", "the converted workflow is too large; divide it into subflows");
            return None;
        }
        Some(())
    }
}

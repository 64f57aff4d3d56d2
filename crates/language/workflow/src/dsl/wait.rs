//! `wait`: waits for a duration.

use super::duration::{self, Duration};
use super::fields::Fields;
use super::reader::Reader;

/// Waits for a duration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    /// The duration.
    pub duration: Duration,
}

pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<Wait> {
    fields.required("wait", reader, duration::read).map(|duration| Wait { duration })
}

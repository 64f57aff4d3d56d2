//! `call: log`: writes a message to the log of the job.

use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::value::{template, word};

/// A message for the log of the job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogCall {
    /// Its text.
    pub message: String,
    /// Its level.
    pub level: Option<&'static str>,
}

const LEVELS: [&str; 5] = ["debug", "info", "warning", "error", "critical"];

pub(super) fn read(place: &Place<'_>, reader: &mut Reader) -> Option<LogCall> {
    let what = "`with` of `call: log`";
    let mut fields = Fields::open(place, what, reader)?;
    let message = fields.required("message", reader, template);
    let level = fields.optional("level", reader, |place, reader| word(place, reader, &LEVELS.map(|own| (own, own))));
    fields.finish(what, reader);
    Some(LogCall { message: message?, level })
}

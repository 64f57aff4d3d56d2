//! `emit`: publish an event.

use super::event::{EventProperties, read_properties};
use super::feature::Feature;
use super::fields::Fields;
use super::reader::{Place, Reader};
use super::value::template;

/// Publishes an event.
#[derive(Clone, Debug, PartialEq)]
pub struct Emit {
    /// The event to publish.
    pub event: EventProperties,
}

pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<Emit> {
    reader.requires_interpreter(Feature::Events);
    fields.required("emit", reader, |place, reader| {
        let what = "`emit`";
        let mut fields = Fields::open(place, what, reader)?;
        let event = fields.required("event", reader, read_event);
        fields.finish(what, reader);
        event.map(|event| Emit { event })
    })
}

fn read_event(place: &Place<'_>, reader: &mut Reader) -> Option<EventProperties> {
    let what = "`event`";
    let mut fields = Fields::open(place, what, reader)?;
    let event =
        fields.required("with", reader, |place, reader| read_properties(place, &["source", "type"], template, reader));
    fields.finish(what, reader);
    event
}

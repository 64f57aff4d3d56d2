//! The room that journal records take in a log entry and in a message to the leader. Pure.

use fleet_core::limits::{ENTRY_BYTES_MAX, GRPC_MESSAGE_BYTES_MAX, INLINE_BYTES_MAX};
use fleet_model::jobs::record::{JournalMark, JournalRecord};
use fleet_store::Content;

/// Most bytes of a batch stored inline in a log entry: half an entry, so that the output and the frame also fit.
const BATCH_INLINE_BYTES_MAX: u64 = ENTRY_BYTES_MAX as u64 / 2;
/// Most bytes of a batch in a message: half the message limit.
const BATCH_WIRE_BYTES_MAX: u64 = GRPC_MESSAGE_BYTES_MAX as u64 / 2;
/// Size of a record in a log entry whose content is stored as a blob.
const BLOB_REFERENCE_BYTES: u64 = 128;

/// How many of `records` fit into one batch; at least one. Inline contents must fit into a log entry with an output,
/// and all contents into a message.
pub(crate) fn batch_length<'a>(records: impl IntoIterator<Item = &'a JournalRecord>) -> usize {
    let mut count = 0;
    let mut inline_bytes = 0;
    let mut wire_bytes = 0;
    for record in records {
        let size = RecordSize::of(record);
        inline_bytes += size.inline_bytes;
        wire_bytes += size.wire_bytes;

        // A record that is too large for any batch is sent alone.
        let fits = inline_bytes <= BATCH_INLINE_BYTES_MAX && wire_bytes <= BATCH_WIRE_BYTES_MAX;
        if !fits && count > 0 {
            break;
        }
        count += 1;
    }
    count
}

/// The room that a record takes in a batch.
#[derive(Default)]
struct RecordSize {
    /// In the log entry.
    inline_bytes: u64,
    /// In the message to the leader.
    wire_bytes: u64,
}

impl RecordSize {
    fn of(record: &JournalRecord) -> Self {
        let mut size = Self::default();
        size.add_content(record.event.length());

        match &record.mark {
            JournalMark::Plain
            | JournalMark::Checkpoint
            | JournalMark::ChildLeft(_)
            | JournalMark::Cancelled
            | JournalMark::StateSet
            | JournalMark::ChildCancelled(_) => {}
            JournalMark::RequestTaken(id) | JournalMark::RequestAnswered(id) => size.add_text(id.0.len()),
            JournalMark::Listens(types) => size.add_text(types.iter().map(|name| name.len()).sum()),
            // The path of a nested effect can be long and is stored next to the event.
            JournalMark::EffectStarted(path) | JournalMark::EffectEnded(path) => size.add_text(path.len()),
            JournalMark::EventEmitted { path, type_name } => size.add_text(path.len() + type_name.len()),
            JournalMark::ChildBegun(child) => {
                size.add_content(child.input.length());
                size.add_content(child.definition.length());
            }
            JournalMark::ApprovalAsked(request) => {
                size.add_content(request.form.as_ref().map_or(0, Content::length));
                size.add_text(request.title.len() + request.description.len());
            }
        }
        size
    }

    /// Adds content, which becomes a blob if it is large.
    fn add_content(&mut self, bytes: u64) {
        self.inline_bytes += inline_length(bytes);
        self.wire_bytes += bytes;
    }

    /// Adds text, which is always inline.
    fn add_text(&mut self, bytes: usize) {
        self.inline_bytes += bytes as u64;
        self.wire_bytes += bytes as u64;
    }
}

/// Size of all contents of a record.
pub(super) fn content_bytes(record: &JournalRecord) -> u64 {
    let extra = match &record.mark {
        JournalMark::ChildBegun(child) => child.input.length() + child.definition.length(),
        JournalMark::ApprovalAsked(request) => request.form.as_ref().map_or(0, Content::length),
        _ => 0,
    };
    record.event.length() + extra
}

/// Size of a content of `length` in a log entry.
fn inline_length(length: u64) -> u64 {
    if length > INLINE_BYTES_MAX as u64 { BLOB_REFERENCE_BYTES } else { length }
}

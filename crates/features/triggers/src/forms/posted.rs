//! Reads the body of a submission while it arrives.
//!
//! A file beyond the limit is read and discarded. Otherwise the browser would show a broken connection, and lose all other fields.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::extract::Request;
use axum::http::header;
use fleet_core::limits::FORM_DATA_BYTES_MAX;
use fleet_core::upload::file_name;
use fleet_http_server::forms::{FILES_MAX, FileField, FormLayout, FormRefusal, Posted, PostedFile};
use fleet_protocol::text::size;
use futures_util::{StreamExt, stream};
use multer::{Field, Multipart};
use tokio::time::Instant;

use crate::content::{header_text, unescaped};

/// Reading ends after this many bytes in all parts.
const DISCARDED_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Most bytes that the parser may hold without returning any. It has no limit of its own for headers.
const BUFFERED_BYTES_MAX: usize = 2 * 1024 * 1024;
const PARTS_MAX: usize = 1_000;
/// A sender that falls behind this rate by more than its head start loses its place.
const BYTES_PER_SECOND_MIN: u64 = 8 * 1024;
const HEAD_START: Duration = Duration::from_secs(15);

/// The fields and files in `request`. The files may have `bytes_max` bytes in all.
pub(super) async fn read(request: Request, layout: &FormLayout, bytes_max: u64) -> Result<Posted, FormRefusal> {
    let buffered = Arc::new(AtomicUsize::new(0));
    let mut parts = parts_of(request, Arc::clone(&buffered))?;
    let mut posted = Posted::default();
    let mut text_room = FORM_DATA_BYTES_MAX as u64;
    let mut file_room = bytes_max;
    let mut total = 0;

    for _ in 0..PARTS_MAX {
        let Some(part) = parts.next_field().await.map_err(|_| FormRefusal::Unreadable)? else { return Ok(posted) };
        let name = unescaped(part.name().ok_or(FormRefusal::Unreadable)?);
        let Some(sent_name) = part.file_name().map(unescaped) else {
            text_room = text_room.checked_sub(name.len() as u64).ok_or(FormRefusal::TooLarge)?;
            let bytes = content_of(part, &mut text_room, &mut total, &buffered).await?.ok_or(FormRefusal::TooLarge)?;
            posted.texts.insert(name, String::from_utf8(bytes).map_err(|_| FormRefusal::Unreadable)?);
            continue;
        };

        let field = layout.files.get(&name).ok_or(FormRefusal::Unreadable)?;
        let Some(content) = content_of(part, &mut file_room, &mut total, &buffered).await? else {
            posted.problems.insert(name, format!("Too large: all files together may have {}.", size(bytes_max)));
            continue;
        };
        // A browser sends this for a field without a chosen file.
        if sent_name.is_empty() && content.is_empty() {
            continue;
        }

        let file = PostedFile { key: name, name: file_name(&sent_name), content };
        match problem_of(&file, field, &posted.files) {
            Some(problem) => drop(posted.problems.insert(file.key, problem)),
            None => posted.files.push(file),
        }
    }
    Err(FormRefusal::TooLarge)
}

/// The parser of `request`. It adds the bytes that it receives to `buffered`.
fn parts_of(request: Request, buffered: Arc<AtomicUsize>) -> Result<Multipart<'static>, FormRefusal> {
    let boundary = multer::parse_boundary(header_text(request.headers(), header::CONTENT_TYPE));
    let boundary = boundary.map_err(|_| FormRefusal::Unreadable)?;
    // The pause gives the parser one chunk at a time. Otherwise it buffers all that a fast sender offers, and it can miss
    // the first boundary if that arrives together with the end.
    let start = Instant::now();
    let chunks =
        stream::unfold((request.into_body().into_data_stream(), 0_u64), move |(mut body, received)| async move {
            tokio::task::yield_now().await;
            let deadline = start + HEAD_START + Duration::from_secs(received / BYTES_PER_SECOND_MIN);
            let chunk = match tokio::time::timeout_at(deadline, body.next()).await {
                Ok(chunk) => chunk?.map_err(std::io::Error::other),
                Err(late) => Err(std::io::Error::other(late)),
            };
            let received = received + chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
            Some((chunk, (body, received)))
        });
    let chunks = chunks.map(move |chunk| {
        let chunk = chunk?;
        let is_stuck = buffered.fetch_add(chunk.len(), Ordering::Relaxed) > BUFFERED_BYTES_MAX;
        if is_stuck { Err(std::io::Error::other("the headers of a part are too long")) } else { Ok(chunk) }
    });
    Ok(Multipart::new(chunks, boundary))
}

/// The bytes of `part`, which it takes from `room` and adds to `total`. `None` if they do not fit.
async fn content_of(
    mut part: Field<'_>,
    room: &mut u64,
    total: &mut u64,
    buffered: &AtomicUsize,
) -> Result<Option<Vec<u8>>, FormRefusal> {
    let mut content = Vec::new();
    let mut length = 0;
    while let Some(chunk) = part.chunk().await.map_err(|_| FormRefusal::Unreadable)? {
        buffered.store(0, Ordering::Relaxed);
        length += chunk.len() as u64;
        *total += chunk.len() as u64;
        if length <= *room {
            content.extend_from_slice(&chunk);
        }
        if *total > DISCARDED_BYTES_MAX {
            return Err(FormRefusal::TooLarge);
        }
    }

    let Some(left) = room.checked_sub(length) else { return Ok(None) };
    *room = left;
    Ok(Some(content))
}

/// Why `field` refuses a `file` after the `earlier` files.
fn problem_of(file: &PostedFile, field: &FileField, earlier: &[PostedFile]) -> Option<String> {
    if file.content.is_empty() {
        return Some(format!("{} is empty.", file.name));
    }
    if earlier.len() >= FILES_MAX {
        return Some(format!("Choose at most {FILES_MAX} files in all."));
    }
    if !field.is_list && earlier.iter().any(|other| other.key == file.key) {
        return Some("Choose only one file.".to_owned());
    }

    let wanted = field.media_type.as_deref()?;
    let extensions = super::file_types::extensions_of(wanted);
    if !extensions.iter().any(|extension| file.name.to_ascii_lowercase().ends_with(extension.as_str())) {
        return Some(format!("Choose a file whose name ends with {}.", extensions.join(" or ")));
    }
    let is_pdf = file.content.windows(5).take(1_024).any(|bytes| bytes == b"%PDF-");
    (wanted == "application/pdf" && !is_pdf).then(|| format!("{} is not a PDF file.", file.name))
}

//! Reads the XML responses of S3 servers. Pure.
//!
//! Servers agree on the names of elements, but not on their namespace: Google has its own, and others send none. So only local
//! names count. Invariant: a document that is incomplete or has another root is an error, never an empty result.

use fleet_core::{Error, ErrorKind};
use percent_encoding::percent_decode_str;
use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;
use reqwest::StatusCode;

/// The codes of failures that pass, although their status blames the request.
const TRANSIENT_CODES: [&str; 6] = [
    "BadDigest",
    "IncompleteBody",
    "OperationAborted",
    "PriorRequestNotComplete",
    "RequestTimeout",
    "RequestTimeoutException",
];
/// Deepest nesting of elements. A listing has four levels.
const DEPTH_MAX: usize = 16;
/// The part of a code that an error shows.
const CODE_CHARACTERS_MAX: usize = 64;

/// A part of a listing.
pub(super) struct Page {
    /// The last segment of each key, and the size of its object.
    pub(super) objects: Vec<(String, u64)>,
    /// The token for the next page.
    pub(super) next: Option<String>,
}

#[derive(Default)]
struct Element {
    name: String,
    text: String,
    children: Vec<Self>,
}

impl Element {
    /// The root of `document`, if it is complete and its name begins with `kind`.
    fn root(document: &str, kind: &str) -> Option<Self> {
        let (mut reader, mut open) = (Reader::from_str(document), Vec::<Self>::new());
        reader.config_mut().expand_empty_elements = true;
        loop {
            match (reader.read_event().ok()?, open.len(), open.last_mut()) {
                (Event::Eof, ..) | (Event::Start(_), DEPTH_MAX, _) => return None,
                (Event::Start(start), ..) => {
                    open.push(Self { name: start.local_name().as_ref().to_owned(), ..Self::default() });
                }
                (Event::End(_), 1, _) => return open.pop().filter(|root| root.name.starts_with(kind)),
                (Event::End(_), ..) => {
                    let child = open.pop()?;
                    open.last_mut()?.children.push(child);
                }
                (Event::Text(part), _, Some(element)) => element.text += &part,
                (Event::CData(part), _, Some(element)) => element.text += &part,
                (Event::GeneralRef(entity), _, Some(element)) => {
                    element.text += &unescape(&format!("&{};", &*entity)).ok()?;
                }
                _ => {}
            }
        }
    }

    /// The text of the child `name`, unless it is blank.
    fn value(&self, name: &str) -> Option<&str> {
        let child = self.children.iter().find(|child| child.name == name)?;
        Some(child.text.trim()).filter(|text| !text.is_empty())
    }
}

/// The response to `ListObjectsV2`.
pub(super) fn page(document: &str) -> Result<Page, Error> {
    let root = Element::root(document, "ListBucketResult").ok_or_else(not_s3)?;
    let object = |element: &Element| {
        // The request asks for encoded keys. Decoding cannot change the name of an archive if a server ignores that.
        let key = percent_decode_str(element.value("Key")?).decode_utf8_lossy();
        Some((key.rsplit('/').next()?.to_owned(), element.value("Size").unwrap_or("0").parse().ok()?))
    };
    let objects = root.children.iter().filter(|child| child.name == "Contents").map(object);
    let next = match (root.value("IsTruncated"), root.value("NextContinuationToken")) {
        (Some("false"), _) | (None, None) => None,
        (_, Some(token)) => Some(token.to_owned()),
        (Some(_), None) => return Err(endless_listing()),
    };
    Ok(Page { objects: objects.collect::<Option<_>>().ok_or_else(not_s3)?, next })
}

/// The id in the response to `CreateMultipartUpload`.
pub(super) fn upload_id(document: &str) -> Result<String, Error> {
    // rclone omits the ending `Result`.
    let root = Element::root(document, "InitiateMultipartUpload").ok_or_else(not_s3)?;
    root.value("UploadId").map(str::to_owned).ok_or_else(not_s3)
}

/// Checks the response to `CompleteMultipartUpload`, which can fail with the status 200.
pub(super) fn completion(document: &str) -> Result<(), Error> {
    Element::root(document, "CompleteMultipartUploadResult").map(drop).ok_or_else(|| refusal(StatusCode::OK, document))
}

/// The error of a response. Its other elements may repeat the request, so only the code is used.
pub(super) fn refusal(status: StatusCode, document: &str) -> Error {
    // Not every server writes a well-formed error.
    let code = document.split_once("<Code>").map(|(_, rest)| rest).unwrap_or_default();
    let code: String = code.chars().take_while(char::is_ascii_alphanumeric).take(CODE_CHARACTERS_MAX).collect();
    let kind = match status.as_u16() {
        404 => ErrorKind::NotFound,
        200 | 408 | 429 | 500.. => ErrorKind::Unavailable,
        _ if TRANSIENT_CODES.contains(&code.as_str()) => ErrorKind::Unavailable,
        _ => ErrorKind::FailedPrecondition,
    };
    Error::new(kind, format!("the server responded with {} {code}", status.as_u16()).trim_end())
}

pub(super) fn not_s3() -> Error {
    Error::new(ErrorKind::FailedPrecondition, "the server's response is not that of S3")
}

pub(super) fn endless_listing() -> Error {
    Error::new(ErrorKind::FailedPrecondition, "the server's listing is incomplete and names no further page")
}

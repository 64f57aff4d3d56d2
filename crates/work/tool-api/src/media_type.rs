//! The media types of files, by their extension.

use std::path::Path;

use crate::disk;

const MEDIA_TYPES: [(&[&str], &str); 20] = [
    (&["csv"], "text/csv"),
    (&["docx"], "application/vnd.openxmlformats-officedocument.wordprocessingml.document"),
    (&["eml"], "message/rfc822"),
    (&["gif"], "image/gif"),
    (&["gz", "tgz"], "application/gzip"),
    (&["htm", "html"], "text/html"),
    (&["jpeg", "jpg"], "image/jpeg"),
    (&["json"], "application/json"),
    (&["md"], "text/markdown"),
    (&["ods"], "application/vnd.oasis.opendocument.spreadsheet"),
    (&["pdf"], "application/pdf"),
    (&["png"], "image/png"),
    (&["svg"], "image/svg+xml"),
    (&["tar"], "application/x-tar"),
    (&["log", "tsv", "txt"], "text/plain"),
    (&["xls"], "application/vnd.ms-excel"),
    (&["xlsx"], "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"),
    (&["xml"], "application/xml"),
    (&["yaml", "yml"], "application/yaml"),
    (&["zip"], "application/zip"),
];

/// The media type that belongs to the extension of `path`.
pub fn media_type(path: &Path) -> &'static str {
    let extension = disk::extension(path);
    let row = MEDIA_TYPES.iter().find(|(extensions, _)| extensions.contains(&extension.as_str()));
    row.map_or("application/octet-stream", |(_, media_type)| media_type)
}

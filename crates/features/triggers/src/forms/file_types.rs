//! The types that a file field can require. Pure.
//!
//! The extension decides, because it selects the program that opens the file. The type that a browser declares proves nothing.

use super::media_type;

/// Extensions whose types the tools know. SVG and HTML are missing, because they can have scripts.
const COMMON: [&str; 14] =
    ["csv", "docx", "gif", "jpeg", "jpg", "json", "ods", "pdf", "png", "txt", "xls", "xlsx", "xml", "zip"];
/// Further formats of phones and scanners.
const PICTURES: [(&str, &str); 4] =
    [("heic", "image/heic"), ("tif", "image/tiff"), ("tiff", "image/tiff"), ("webp", "image/webp")];

/// The extensions, with their dots, for a type such as `application/pdf` or `image/*`.
pub(super) fn extensions_of(wanted: &str) -> Vec<String> {
    let common = COMMON.map(|extension| (extension, media_type(format!("a.{extension}").as_ref())));
    let fits = |found: &str| wanted.split_once('*').map_or(found == wanted, |(start, _)| found.starts_with(start));
    common
        .into_iter()
        .chain(PICTURES)
        .filter(|(_, found)| fits(found))
        .map(|(extension, _)| format!(".{extension}"))
        .collect()
}

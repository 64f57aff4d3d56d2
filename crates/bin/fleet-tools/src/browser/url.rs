//! Checks, compares and prints URLs.

use fleet_tool_server::Failure;

/// The URL to open. Without a scheme, it uses HTTPS. Local files and the browser's own pages are rejected.
pub(super) fn checked(url: &str) -> Result<String, Failure> {
    let url = url.trim();
    let is_port = |rest: &str| rest.starts_with(|first: char| first.is_ascii_digit());
    let scheme = url.split_once(':').filter(|(name, rest)| !name.contains(['/', '?', '[']) && !is_port(rest));
    match scheme.map(|(name, _)| name.to_ascii_lowercase()).as_deref() {
        Some("http" | "https" | "data") => Ok(url.to_owned()),
        Some("about") if url == "about:blank" => Ok(url.to_owned()),
        None if url.starts_with(|first: char| first.is_alphanumeric() || first == '[') => Ok(format!("https://{url}")),
        _ => {
            Err(Failure::invalid("`url` must begin with `https://`, `http://` or `data:`; local files are not allowed"))
        }
    }
}

/// `url` without its user and password.
pub(super) fn without_credentials(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    format!("{scheme}://{}", &rest[authority.rfind('@').map_or(0, |at| at + 1)..])
}

/// Whether `text` contains `pattern`, in which `*` stands for any characters.
pub(super) fn contains(text: &str, pattern: &str) -> bool {
    pattern.split('*').try_fold(text, |rest, part| Some(&rest[rest.find(part)? + part.len()..])).is_some()
}

//! Bounds texts from people and metrics. Pure.

use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind};

/// At most `bytes_max` of `text`, without control characters except line feeds.
pub(crate) fn bounded(text: &str, bytes_max: usize) -> String {
    cut(text.trim(), bytes_max).replace("\r\n", "\n").replace(|sign: char| sign.is_control() && sign != '\n', " ")
}

/// The same on one line.
pub(crate) fn line(text: &str, bytes_max: usize) -> String {
    bounded(text, bytes_max).replace('\n', " ")
}

/// The field `name` of a request, as [`bounded`] returns it.
///
/// # Errors
/// `InvalidInput` if it is too long.
pub(crate) fn field(name: &str, text: &str, bytes_max: usize) -> Result<String, Error> {
    if text.len() > bytes_max {
        return Err(invalid(format!("the {name} has {} bytes; the limit is {bytes_max}", text.len())));
    }
    Ok(bounded(text, bytes_max))
}

/// The same for a field that must not be empty.
pub(crate) fn required(name: &str, text: &str, bytes_max: usize) -> Result<String, Error> {
    let text = field(name, text, bytes_max)?;
    if text.is_empty() { Err(invalid(format!("the {name} is empty"))) } else { Ok(text) }
}

pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

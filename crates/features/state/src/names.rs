//! The rules for namespaces and keys. Pure.

use fleet_core::{Error, ErrorKind};

const NAMESPACE_BYTES_MAX: usize = 63;
const KEY_BYTES_MAX: usize = 512;

pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

pub(crate) fn check_namespace(namespace: &str) -> Result<(), Error> {
    let is_plain = namespace.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    if is_plain && (1..=NAMESPACE_BYTES_MAX).contains(&namespace.len()) {
        return Ok(());
    }
    Err(invalid(format!("a namespace has 1 to {NAMESPACE_BYTES_MAX} letters, digits and hyphens")))
}

pub(crate) fn check_key(key: &str) -> Result<(), Error> {
    if (1..=KEY_BYTES_MAX).contains(&key.len()) && !key.contains(char::is_control) {
        return Ok(());
    }
    Err(invalid(format!("a key has 1 to {KEY_BYTES_MAX} bytes, and no control characters")))
}

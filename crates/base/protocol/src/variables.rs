//! The limits of variables. A site enforces them, and the plan of a folder checks them in advance. Pure.

use fleet_core::names::NAME_BYTES_MAX;
use fleet_core::{Error, ErrorKind};

/// Most variables of a namespace, so that one team cannot use up those of the site.
pub const NAMESPACE_VARIABLES_MAX: usize = 500;
const VALUE_BYTES_MAX: usize = 8 * 1024;

/// Checks the name of a variable, and the size of its value as `json`.
///
/// # Errors
/// `InvalidInput` with the rule.
pub fn check_variable(namespace: &str, name: &str, json: Option<&str>) -> Result<(), Error> {
    let is_word = |word: &str, signs: &[u8]| {
        (1..=NAME_BYTES_MAX).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || signs.contains(&byte))
    };
    let bytes = json.map_or(0, str::len);

    let problem = if !is_word(namespace, b"-") {
        format!("a namespace has 1 to {NAME_BYTES_MAX} letters, digits and hyphens")
    } else if !is_word(name, b"-_") {
        format!("the name of a variable has 1 to {NAME_BYTES_MAX} letters, digits, `-` and `_`")
    } else if json.is_some_and(|json| json.trim() == "null") {
        "a variable needs a value".to_owned()
    } else if bytes > VALUE_BYTES_MAX {
        format!("the value has {bytes} bytes, but at most {VALUE_BYTES_MAX} are allowed")
    } else {
        return Ok(());
    };
    Err(Error::new(ErrorKind::InvalidInput, problem))
}

/// Checks that `namespace` may have `count` variables.
///
/// # Errors
/// `InvalidInput` with the limit.
pub fn check_variable_count(namespace: &str, count: usize) -> Result<(), Error> {
    if count <= NAMESPACE_VARIABLES_MAX {
        return Ok(());
    }
    let message = format!("namespace `{namespace}` may have at most {NAMESPACE_VARIABLES_MAX} variables");
    Err(Error::new(ErrorKind::InvalidInput, message).with_next_step("Delete some, or combine them into one object."))
}

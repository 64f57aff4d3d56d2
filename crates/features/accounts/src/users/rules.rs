//! Valid names and passwords of users who sign in with a password. Pure.

use fleet_core::names::is_name;
use fleet_core::{Error, ErrorKind};

/// Longer texts are no passwords.
pub(super) const PASSWORD_BYTES_MAX: usize = 1_024;
/// Fewest characters of a password that a person chooses.
const PASSWORD_CHARACTERS_MIN: usize = 12;
/// Longest email address. Incidents and silences keep this much of their author's name.
const EMAIL_BYTES_MAX: usize = 128;

pub(super) fn is_user_name(name: &str) -> bool {
    is_name(name) || is_email(name)
}

/// Whether `name` is an email address in lower case. Its domain has a dot, so it is never `SUBJECT@oidc`.
pub(super) fn is_email(name: &str) -> bool {
    let is_part = |part: &str, signs: &[u8]| {
        part.starts_with(|first: char| first.is_ascii_alphanumeric())
            && part.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || signs.contains(&byte))
    };
    let Some((local, domain)) = name.split_once('@').filter(|_| name.len() <= EMAIL_BYTES_MAX) else { return false };
    is_part(local, b"-_.+'") && domain.contains('.') && domain.split('.').all(|label| is_part(label, b"-"))
}

/// `name` as the site stores it. People write email addresses in any letter case.
pub(super) fn stored_name(name: String) -> String {
    Some(name.to_ascii_lowercase()).filter(|lower| is_email(lower)).unwrap_or(name)
}

/// Checks the password that replaces the `current` one.
pub(super) fn check_new_password(new: &str, current: &str) -> Result<(), Error> {
    let problem = if new.chars().count() < PASSWORD_CHARACTERS_MIN {
        format!("has fewer than {PASSWORD_CHARACTERS_MIN} characters")
    } else if new.len() > PASSWORD_BYTES_MAX {
        format!("has more than {PASSWORD_BYTES_MAX} bytes")
    } else if new.trim() != new || new.contains(char::is_control) {
        // Nobody could enter it on the sign-in page.
        "begins or ends with a space, or has a control character".to_owned()
    } else if new == current {
        "is the same as the current one".to_owned()
    } else {
        return Ok(());
    };
    Err(Error::new(ErrorKind::InvalidInput, format!("the new password {problem}"))
        .with_next_step("Choose another one. Several unrelated words make a good password."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_plain_or_an_email_address() {
        for name in ["ann", "ann@example.com", "o'neil+fleet@mail.example-1.org"] {
            assert!(is_user_name(name), "{name}");
        }
        for name in ["7@oidc", "@a.b", "a@b..c", "a@b.c@d.e", "-a@b.c", "a b@c.d", "a/b@c.d", "A@b.c", "a@b.c."] {
            assert!(!is_user_name(name), "{name}");
        }
        assert_eq!(stored_name("Ann@Example.com".to_owned()), "ann@example.com");
        assert_eq!(stored_name("AbC@oidc".to_owned()), "AbC@oidc", "the ids of providers have capitals");
    }

    #[test]
    fn new_password_is_long_and_can_be_typed() {
        assert!(check_new_password("twelve signs", "other").is_ok());
        for new in ["eleven sign", "äääääääääää", "twelve signs ", "twelve\tsigns", "the current one"] {
            assert!(check_new_password(new, "the current one").is_err(), "{new}");
        }
    }
}

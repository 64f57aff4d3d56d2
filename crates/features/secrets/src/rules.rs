//! Valid names, values and namespaces, which robot receives a value, and when a sign-in is refreshed. Pure.

use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId, Timestamp};
use fleet_effects::AllowedSecrets;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_model::triggers::record::MailWatch;

use crate::SecretUser;

/// Stands for all namespaces.
pub const ALL_NAMESPACES: &str = "*";
/// The capability of a robot that has the tool server for mail.
pub const MAIL_TOOLS: &str = "tool:email";
/// Most secrets of a site. Their list fits into one response.
pub const SECRETS_MAX: usize = 1_000;
/// Largest value, bytes. Encrypted and with its namespaces, it fits into a document.
pub const VALUE_BYTES_MAX: usize = 64 * 1024;
const NAME_BYTES_MAX: usize = 63;
const NAMESPACES_MAX: usize = 32;
const SIGN_IN_IDLE_MAX: Duration = Duration::from_secs(24 * 3_600);

fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.starts_with('.') && name.bytes().all(is_allowed)
}

/// Checks the name of a secret.
///
/// # Errors
/// `InvalidInput`. It does not repeat the name, which may be `NAME=VALUE`.
pub fn check_name(name: &str) -> Result<(), Error> {
    if is_name(name) {
        return Ok(());
    }
    Err(invalid(format!(
        "the name of a secret has 1 to {NAME_BYTES_MAX} letters, digits, `-`, `_` and `.`, and does not begin with `.`"
    )))
}

/// Checks a new value.
///
/// # Errors
/// `InvalidInput` if it is empty or too large.
pub fn check_value(value: &str) -> Result<(), Error> {
    match value.len() {
        1..=VALUE_BYTES_MAX => Ok(()),
        0 => Err(invalid("the value of the secret is empty".to_owned())),
        _ => Err(invalid(format!("the value of the secret has more than {VALUE_BYTES_MAX} bytes"))),
    }
}

/// The namespaces to store, sorted. Without `requested` ones a secret keeps its `current` ones, so that a new value never
/// reaches more jobs by accident.
///
/// # Errors
/// `InvalidInput` for malformed or too many names.
pub fn namespaces(mut requested: Vec<String>, current: Option<&[String]>) -> Result<Vec<String>, Error> {
    requested.sort();
    requested.dedup();
    match requested.as_slice() {
        [] => Ok(current.unwrap_or_default().to_vec()),
        [only] if only == ALL_NAMESPACES => Ok(requested),
        names if names.len() <= NAMESPACES_MAX && names.iter().all(|name| is_name(name)) => Ok(requested),
        _ => Err(invalid(format!("the namespaces of a secret are at most {NAMESPACES_MAX} names, or only `*`"))),
    }
}

/// A job as the site's state has it.
#[derive(Clone, Debug)]
pub struct HeldJob {
    /// The node whose robot holds it.
    pub holder: NodeId,
    /// The namespace and the author of its workflow.
    pub user: SecretUser,
}

/// The user of secrets in `job`, which is `None` if no robot holds it.
///
/// # Errors
/// `PermissionDenied` unless `robot` holds it.
pub fn user_at(robot: NodeId, job: Option<HeldJob>) -> Result<SecretUser, Error> {
    let job = job.filter(|job| job.holder == robot);
    job.map(|job| job.user).ok_or_else(|| Error::new(ErrorKind::PermissionDenied, "this robot does not hold the job"))
}

/// Whether the robot of `node` may watch `mail`, and so receives its secret.
pub fn may_watch(node: &NodeRecord, mail: &MailWatch) -> bool {
    let (tags, capabilities) = (&node.profile.tags, &node.profile.capabilities);
    node.standing == NodeStanding::Active
        && mail.tags.iter().all(|tag| tags.contains(tag))
        && capabilities.iter().any(|word| word == MAIL_TOOLS)
        && AllowedSecrets::among(capabilities).has(&mail.secret)
}

/// Whether a sign-in needs a refresh without a job. Each attempt sets `changed_at`, which a wrong clock may put in the future.
///
/// A restored site that `awaits_release` may be a copy, whose refresh would end the sign-in of the original.
#[must_use]
pub fn needs_refresh(changed_at: Timestamp, now: Timestamp, awaits_release: bool) -> bool {
    !awaits_release && now.distance_to(changed_at) >= SIGN_IN_IDLE_MAX
}

fn invalid(message: String) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

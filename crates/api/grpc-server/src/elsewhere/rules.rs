//! The calls that are forwarded to another site, and the reason why others are refused. Pure.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::{Method, Remote};

/// The method in `path`, if it may be called at another site.
///
/// # Errors
/// `Unsupported` with the reason and the next step.
pub(super) fn method_of(path: &str) -> Result<Method, Error> {
    let named = path.rsplit('/').next().unwrap_or_default();
    // Calls between sites have only the name, which is unique among the methods that they may use.
    let is_meant = |method: &Method| method.name() == named && method.rules().remote != Remote::Unsupported;
    let method = Method::of_path(path).or_else(|| Method::ALL.iter().copied().find(is_meant));
    let why = match method.map(|method| (method, method.rules().remote)) {
        Some((method, Remote::Allowed)) => return Ok(method),
        Some((_, Remote::DecidesMembership)) => {
            "it controls that site's membership, and a node stolen at another site could call it"
        }
        Some((_, Remote::Unsupported)) | None => "links between sites do not support it",
    };
    Err(Error::new(ErrorKind::Unsupported, format!("cannot call {named} at another site: {why}"))
        .with_next_step("Call a node of that site, with `--endpoint`."))
}

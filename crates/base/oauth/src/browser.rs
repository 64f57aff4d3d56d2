//! A person's sign-in with a browser: the authorization code flow with PKCE (RFC 7636).

use std::collections::BTreeMap;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use crate::Denial;

/// The challenge that the sign-in page gets for the secret `verifier`, with the method `S256`.
#[must_use]
pub fn challenge(verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, verifier.as_bytes()))
}

/// The page for a browser that returns with `query`. If that has the `state` of this sign-in, `deliver` gets the code or the
/// denial, and tells whether it was still awaited.
pub fn answer_browser(
    query: impl IntoIterator<Item = (String, String)>,
    state: &str,
    deliver: impl FnOnce(Result<String, Denial>) -> bool,
) -> &'static str {
    let query: BTreeMap<String, String> = query.into_iter().collect();
    let text = |key: &str| query.get(key).cloned();
    if text("state").as_deref() == Some(state) && deliver(text("code").ok_or_else(|| Denial::of(text))) {
        "You can close this page. The terminal shows the result."
    } else {
        "This page does not belong to the current sign-in."
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn challenge_is_that_of_the_example_in_the_standard() {
        assert_eq!(
            challenge("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"),
            "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"
        );
    }

    #[test]
    fn only_the_browser_of_this_sign_in_is_heard() {
        let heard = |state: &str, key: &str| {
            let query = [("state", state), (key, "x")].map(|(name, value)| (name.to_owned(), value.to_owned()));
            let mut delivered = None;
            answer_browser(query, "own", |code| delivered.replace(code.map_err(|denial| denial.error)).is_none());
            delivered
        };
        assert_eq!(heard("own", "code"), Some(Ok("x".to_owned())));
        assert_eq!(heard("own", "error"), Some(Err("x".to_owned())));
        assert_eq!(heard("other", "code"), None);
    }
}

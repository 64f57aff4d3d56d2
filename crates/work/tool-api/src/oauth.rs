//! Reads the responses of an OAuth provider (RFC 6749), for connections and for the mail tools. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;

/// The tokens in a response.
pub struct Issued {
    /// The token for calls.
    pub access_token: String,
    /// The token for the next request, if there is a new one.
    pub refresh_token: Option<String>,
    /// How long the access token lasts.
    pub lifetime: Duration,
    /// The permissions of the tokens, if the provider lists them.
    pub scope: Option<String>,
}

/// Why a provider has issued nothing. The texts may be empty, and may repeat a credential.
pub struct Denial {
    /// The code, such as `invalid_grant`.
    pub error: String,
    /// The provider's explanation.
    pub description: String,
}

impl Denial {
    /// Whether a request that got this denial with the HTTP `status` may succeed later.
    #[must_use]
    pub fn is_passing(&self, status: u16) -> bool {
        matches!(status, 408 | 429 | 500..=599)
            || matches!(self.error.as_str(), "temporarily_unavailable" | "server_error")
    }
}

/// The tokens in a response with this HTTP `status` and `body`.
///
/// # Errors
/// If it has no access token.
pub fn read_tokens(status: u16, body: &[u8], default_lifetime: Duration) -> Result<Issued, Denial> {
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let text = |key: &str| body[key].as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let Some(access_token) = text("access_token").filter(|_| (200..300).contains(&status)) else {
        return Err(denial(text));
    };

    // Some providers send the number as text.
    let seconds = body["expires_in"].as_u64().or_else(|| text("expires_in")?.parse().ok());
    let lifetime = seconds.map_or(default_lifetime, Duration::from_secs);
    Ok(Issued { access_token, refresh_token: text("refresh_token"), lifetime, scope: text("scope") })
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
    if text("state").as_deref() == Some(state) && deliver(text("code").ok_or_else(|| denial(text))) {
        "You can close this page. The terminal shows the result."
    } else {
        "This page does not belong to the current sign-in."
    }
}

fn denial(text: impl Fn(&str) -> Option<String>) -> Denial {
    Denial { error: text("error").unwrap_or_default(), description: text("error_description").unwrap_or_default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_has_tokens_or_a_passing_or_final_denial() {
        for (status, body, expected) in [
            (200, r#"{"access_token": "a", "expires_in": "7"}"#, Ok(7)),
            (200, r#"{"access_token": "a"}"#, Ok(5)),
            (200, r#"{"access_token": ""}"#, Err(false)),
            (400, r#"{"access_token": "a", "error": "invalid_grant"}"#, Err(false)),
            (400, r#"{"error": "temporarily_unavailable"}"#, Err(true)),
            (503, "<html>", Err(true)),
        ] {
            let read = read_tokens(status, body.as_bytes(), Duration::from_secs(5));
            let found = read.map(|issued| issued.lifetime.as_secs()).map_err(|denial| denial.is_passing(status));
            assert_eq!(found, expected, "{body}");
        }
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

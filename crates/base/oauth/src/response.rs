//! What a provider answers to a request for tokens.

use std::time::Duration;

use serde_json::Value;

/// The lifetime of a token without `expires_in`. It is short, because not every server says why it refuses a token.
const LIFETIME_DEFAULT: Duration = Duration::from_secs(300);
const CODE_BYTES_MAX: usize = 64;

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
    /// Who has signed in, from an OpenID provider.
    pub id_token: Option<String>,
}

/// Why a provider has issued nothing. The texts may be empty.
pub struct Denial {
    /// The code, such as `invalid_grant`.
    pub error: String,
    /// The provider's explanation.
    pub description: String,
}

impl Denial {
    pub(crate) fn of(text: impl Fn(&str) -> Option<String>) -> Self {
        Self { error: text("error").unwrap_or_default(), description: text("error_description").unwrap_or_default() }
    }

    /// Its `error`, if that has the form of the standard's codes.
    #[must_use]
    pub fn code(&self) -> Option<&str> {
        let has_form = self.error.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
        (has_form && (1..=CODE_BYTES_MAX).contains(&self.error.len())).then_some(&self.error)
    }

    /// Whether a request that got this denial with the HTTP `status` may succeed later.
    #[must_use]
    pub fn is_passing(&self, status: u16) -> bool {
        matches!(status, 408 | 429 | 500..=599)
            || matches!(self.error.as_str(), "temporarily_unavailable" | "server_error")
    }
}

/// The tokens in a response with this HTTP `status` and `body`. The denial may repeat a credential.
pub(crate) fn read(status: u16, body: &[u8]) -> Result<Issued, Denial> {
    let body = members(body);
    let text = |key: &str| body[key].as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let Some(access_token) = text("access_token").filter(|_| (200..300).contains(&status)) else {
        return Err(Denial::of(text));
    };

    // Some providers send the number as text.
    let seconds = body["expires_in"].as_u64().or_else(|| text("expires_in")?.parse().ok());
    Ok(Issued {
        access_token,
        refresh_token: text("refresh_token"),
        lifetime: seconds.map_or(LIFETIME_DEFAULT, Duration::from_secs),
        scope: text("scope"),
        id_token: text("id_token"),
    })
}

/// The standard prescribes JSON, but some providers respond with the fields of a form. A page has no members.
fn members(body: &[u8]) -> Value {
    let body = fleet_text::decode(body, None).map(|(text, _)| text).unwrap_or_default();
    if body.contains(['{', '<']) {
        return serde_json::from_str(&body).unwrap_or_default();
    }
    form_urlencoded::parse(body.trim().as_bytes()).into_owned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_has_tokens_or_a_passing_or_final_denial() {
        for (status, body, expected) in [
            (200, r#"{"access_token": "a+b", "expires_in": "7"}"#, Ok(7)),
            (200, "\u{feff}{\"access_token\": \"a+b\"}", Ok(300)),
            (200, "access_token=a%2Bb&expires_in=7\n", Ok(7)),
            (200, "<a href=/?a&access_token=b>", Err(("", false))),
            (200, r#"{"access_token": ""}"#, Err(("", false))),
            (200, "error=invalid_grant", Err(("invalid_grant", false))),
            (400, r#"{"access_token": "a", "error": "invalid_grant"}"#, Err(("invalid_grant", false))),
            (400, r#"{"error": "temporarily_unavailable"}"#, Err(("temporarily_unavailable", true))),
            (503, "<html>", Err(("", true))),
        ] {
            let read = read(status, body.as_bytes());
            assert!(read.iter().all(|issued| issued.access_token == "a+b"), "{body}");
            let found = read.as_ref().map(|issued| issued.lifetime.as_secs());
            assert_eq!(found.map_err(|denial| (denial.error.as_str(), denial.is_passing(status))), expected, "{body}");
        }
    }
}

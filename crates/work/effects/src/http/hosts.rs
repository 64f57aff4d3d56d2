//! Checks whether a robot may send requests to a host (`robot.allow.http`). Pure.
//!
//! It checks the parsed [`Url`] of the request, never the author's text. Names are compared as the URL spells them:
//! internationalised names in their ASCII form, IPv4 addresses as four decimal numbers. It does not check the addresses
//! that a name resolves to.
//!
//! Invariants: without a pattern, no host is allowed; a URL without a host is always rejected.

use std::error::Error;

use fleet_workflow::hosts;
use fleet_workflow::machine::event::ErrorObject;
use reqwest::Url;

/// Why a robot may not send a request to a host.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    /// The host is not allowed.
    #[error("this robot may not call {0}: add it to `robot.allow.http` in the node's fleetd.yaml and restart it")]
    Host(String),
    /// The host is not allowed for files.
    #[error(
        "this robot may not read files from {0}, a loopback or link-local address: add `{0}` to `robot.allow.http` \
         in the node's fleetd.yaml and restart it"
    )]
    Nearby(String),
    /// A redirect would send secrets to another host.
    #[error("a redirect to {0} would send the secrets of this request to another host: call {0} directly")]
    Secrets(String),
}

impl Refusal {
    /// The refusal as an error of the workflow language.
    pub(crate) fn to_error_object(&self) -> ErrorObject {
        ErrorObject::standard("authorization", 403, "host not allowed", self.to_string())
    }

    /// The refusal of a redirect, if it caused `error`.
    pub(crate) fn behind(error: &reqwest::Error) -> Option<&Self> {
        std::iter::successors(error.source(), |source| (**source).source()).find_map(|source| source.downcast_ref())
    }
}

/// Rejects `url` unless one of `patterns` allows its host.
pub(crate) fn check(patterns: &[String], url: &Url) -> Result<(), Refusal> {
    match url.host_str() {
        Some(host) if host_allowed(patterns, host) => Ok(()),
        Some(host) => Err(Refusal::Host(host.to_owned())),
        None => Err(Refusal::Host("a URI without a host".to_owned())),
    }
}

/// Rejects a redirect from `previous` to a `url` of another origin.
pub(crate) fn check_origin(previous: &[Url], url: &Url) -> Result<(), Refusal> {
    match previous.iter().all(|previous| previous.origin() == url.origin()) {
        true => Ok(()),
        false => Err(Refusal::Secrets(url.host_str().unwrap_or_default().to_owned())),
    }
}

/// Whether one of `patterns` allows `host`.
fn host_allowed(patterns: &[String], host: &str) -> bool {
    patterns.iter().any(|pattern| hosts::matches(pattern, host))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn patterns(words: &[&str]) -> Vec<String> {
        words.iter().map(|word| (*word).to_owned()).collect()
    }

    #[test]
    fn host_without_pattern_is_rejected() {
        assert!(!host_allowed(&[], "a.example"), "no pattern, no host");
        assert!(host_allowed(&patterns(&["a.example", "b.example"]), "b.example"));
    }

    #[test]
    fn placement_and_requests_see_the_same_host() {
        for uri in ["http://API.example/x", "https://api.example:8443?q=1", "http://localhost", "http://127.0.0.1:80/"]
        {
            let sent_to = Url::parse(uri).unwrap();
            assert_eq!(hosts::literal(uri).as_deref(), sent_to.host_str(), "{uri}");
        }
    }

    #[test]
    fn checked_host_is_the_host_of_the_request() {
        let allowed = patterns(&["good.example", "127.0.0.1", "::1"]);
        for (uri, refused) in [
            ("http://good.example/x", None),
            ("https://user:secret@GOOD.example:8443?q", None),
            ("http:good.example", None),
            ("http://2130706433/", None),
            ("http://[0:0:0:0:0:0:0:1]:80/", None),
            (r"http://evil\@good.example/", Some("evil")),
            ("http:evil", Some("evil")),
            ("http:/evil", Some("evil")),
            ("http:\\\\evil\\good.example", Some("evil")),
            ("http://good.example@evil/", Some("evil")),
            ("http://evil#@good.example/", Some("evil")),
            ("http://evil?@good.example/", Some("evil")),
            ("ht\ntp://ev\til/", Some("evil")),
            ("http://good.example./", Some("good.example.")),
            ("http://good%2Eexample.evil/", Some("good.example.evil")),
            ("mailto:someone@good.example", Some("a URI without a host")),
        ] {
            let result = check(&allowed, &Url::parse(uri).unwrap());
            let expected = refused.map_or(Ok(()), |host| Err(Refusal::Host(host.to_owned())));
            assert_eq!(result, expected, "{uri}");
        }
        assert!(check(&patterns(&["*"]), &Url::parse("file:///x").unwrap()).is_err(), "no host is never allowed");
    }

    #[test]
    fn refusal_names_the_host_and_the_setting() {
        let error = check(&[], &Url::parse("http://evil/").unwrap()).unwrap_err().to_error_object();
        assert_eq!((error.status, error.type_uri.ends_with("/authorization")), (403, true));
        let detail = error.detail.unwrap();
        assert!(detail.contains("evil") && detail.contains("robot.allow.http"), "{detail}");
    }
}

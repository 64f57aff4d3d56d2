//! Credentials for requests that another client sends, such as gRPC calls.

use fleet_workflow::machine::effect::Authentication;
use fleet_workflow::machine::event::ErrorObject;
use reqwest::header::HeaderValue;

use super::HttpClient;
use super::request;
use crate::secrets::Mask;

/// The credentials of a call.
#[derive(Default)]
pub(crate) struct Credentials {
    /// The `Authorization` header.
    pub(crate) header: Option<HeaderValue>,
    /// Whether the header has a cached token, which may have been revoked.
    pub(crate) is_cached: bool,
    /// Removes the credentials from the response.
    pub(crate) mask: Mask,
}

impl HttpClient {
    /// The credentials of a call, for the effect with this `key`.
    ///
    /// # Errors
    /// If no token is issued, or if the authentication needs an HTTP challenge.
    pub(crate) async fn credentials(
        &self,
        key: &str,
        authentication: Option<&Authentication>,
    ) -> Result<Credentials, ErrorObject> {
        match authentication {
            None => Ok(Credentials::default()),
            Some(Authentication::Token(request)) => {
                let (token, is_cached) = self.token(key, request).await?;
                let header = Some(request::bearer(&token)?);
                Ok(Credentials { header, is_cached, mask: Mask::of([token.into()].iter()) })
            }
            Some(Authentication::Digest { .. }) => {
                let detail =
                    "this call does not support `digest` authentication: use `basic`, `bearer`, `oauth2` or `oidc`";
                Err(ErrorObject::standard("configuration", 400, "authentication not possible", detail))
            }
            Some(known @ (Authentication::Basic { .. } | Authentication::Bearer { .. })) => {
                let header = request::authorization(known)?;
                Ok(Credentials { mask: request::mask_of(header.as_ref()), header, is_cached: false })
            }
        }
    }

    /// Removes a rejected token from the cache.
    pub(crate) fn forget(&self, authentication: Option<&Authentication>) {
        if let Some(Authentication::Token(request)) = authentication {
            self.tokens.forget(request, None);
        }
    }
}

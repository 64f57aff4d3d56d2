//! A request for tokens. It knows its credentials, so it also removes them from the provider's answer.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::{Denial, Issued, response};

/// The fields that an error may quote. All others count as credentials.
const PUBLIC_FIELDS: [&str; 4] = ["client_id", "grant_type", "redirect_uri", "scope"];

/// A request for tokens. It has no `Debug`, because it holds credentials.
pub struct Exchange {
    fields: Vec<(String, String)>,
    /// The id and the secret of a client that sends them in a header.
    basic: Option<(String, String)>,
}

impl Exchange {
    /// The content type of [`Self::form`].
    pub const CONTENT_TYPE: &str = "application/x-www-form-urlencoded";

    /// A request with the fields of a `grant`, from no particular client.
    pub fn new(grant: &[(impl AsRef<str>, impl AsRef<str>)]) -> Self {
        let fields = grant.iter().map(|(name, value)| (name.as_ref().to_owned(), value.as_ref().to_owned()));
        Self { fields: fields.collect(), basic: None }
    }

    /// A request that redeems the `code` with which a browser has returned to `redirect_uri`.
    #[must_use]
    pub fn of_code(code: &str, redirect_uri: &str, verifier: &str) -> Self {
        Self::new(&[
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", redirect_uri),
            ("code_verifier", verifier),
        ])
    }

    /// The same request from a client that names itself in the form. A public client has no `secret`.
    #[must_use]
    pub fn with_client_in_form(mut self, id: &str, secret: Option<&str>) -> Self {
        self.fields.push(("client_id".to_owned(), id.to_owned()));
        self.fields.extend(secret.map(|secret| ("client_secret".to_owned(), secret.to_owned())));
        self
    }

    /// The same request from a client that uses basic authentication.
    #[must_use]
    pub fn with_client_in_header(self, id: &str, secret: &str) -> Self {
        Self { basic: Some((id.to_owned(), secret.to_owned())), ..self }
    }

    /// Its body.
    #[must_use]
    pub fn form(&self) -> String {
        form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.fields).finish()
    }

    /// Its `Authorization` header, in which the id and the secret are encoded like a form (RFC 6749 §2.3.1).
    #[must_use]
    pub fn authorization(&self) -> Option<String> {
        self.encoded_client().map(|client| format!("Basic {client}"))
    }

    /// The tokens in the response with this HTTP `status` and `body`.
    ///
    /// # Errors
    /// If it has no access token. The denial has none of the request's credentials.
    pub fn read(&self, status: u16, body: &[u8]) -> Result<Issued, Denial> {
        response::read(status, body).map_err(|denial| Denial {
            // A short password must not change a code on which callers decide.
            error: denial.code().map_or_else(|| self.masked(&denial.error), str::to_owned),
            description: self.masked(&denial.description),
        })
    }

    fn encoded_client(&self) -> Option<String> {
        self.basic.as_ref().map(|(id, secret)| STANDARD.encode(format!("{}:{}", encoded(id), encoded(secret))))
    }

    fn masked(&self, text: &str) -> String {
        let private = self.fields.iter().filter(|(name, _)| !PUBLIC_FIELDS.contains(&name.as_str()));
        let credentials = private.chain(&self.basic).flat_map(|(_, value)| [value.clone(), encoded(value)]);
        let forms = self.encoded_client().into_iter().chain(credentials).filter(|form| !form.is_empty());
        forms.fold(text.to_owned(), |text, form| text.replace(&form, "***"))
    }
}

fn encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn refresh() -> Exchange {
        Exchange::new(&[("grant_type", "refresh_token"), ("refresh_token", "1/r t")])
    }

    #[test]
    fn client_is_in_the_form_or_in_a_header() {
        let public = refresh().with_client_in_form("app", None);
        assert_eq!(public.form(), "grant_type=refresh_token&refresh_token=1%2Fr+t&client_id=app");
        assert_eq!(public.authorization(), None);

        let basic = refresh().with_client_in_header("my:app", "a+b/c= d%é");
        let pair = STANDARD.encode("my%3Aapp:a%2Bb%2Fc%3D+d%25%C3%A9");
        assert_eq!((basic.form(), basic.authorization()), (refresh().form(), Some(format!("Basic {pair}"))));
    }

    #[test]
    fn denial_repeats_no_credential_and_keeps_its_code() {
        let exchange = refresh().with_client_in_header("app", "grant");
        let echo = format!("1/r t, grant, {}, {}", exchange.form(), exchange.authorization().unwrap());
        let body = json!({ "error": "invalid_grant", "error_description": echo }).to_string();

        let denial = exchange.read(400, body.as_bytes()).err().unwrap();

        assert_eq!(denial.error, "invalid_grant");
        assert_eq!(denial.description, "***, ***, ***_type=refresh_token&refresh_token=***, Basic ***");
        assert_eq!(exchange.read(400, br#"{"error": "no 1/r t"}"#).err().unwrap().error, "no ***");
    }
}

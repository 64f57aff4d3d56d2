//! Gives an HTTP request the address and the credential of its connection. It checks the parsed address, never the text.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_core::{Clock, site_clock};
use fleet_workflow::dsl::call::connection::CONNECTED_SERVERS;
use fleet_workflow::machine::effect::call::Address;
use fleet_workflow::machine::effect::{HttpFiles, HttpOutput, HttpRequest, Pairs, Redacted};
use fleet_workflow::machine::event::ErrorObject;
use reqwest::Url;
use rusty_s3::Method;

use super::Connection;
use super::settings::{Auth, REPLACED_HOSTS, SECRET_PLACE};
use crate::secrets::Mask;

const SIGNATURE_SECONDS: u64 = 900;

impl Connection {
    pub(super) fn authorize(&self, request: &mut HttpRequest) -> Result<(), ErrorObject> {
        if CONNECTED_SERVERS.contains(&self.kind.as_str()) {
            return Err(self.unfit(format!("its type `{}` is not for HTTP", self.kind)));
        }
        if request.authentication.is_some() {
            return Err(self.unfit("it has the credential; remove `authentication`"));
        }
        let header = self.header();
        // With another `Host`, a shared proxy would pass the credential to another customer.
        let is_taken = |name: &str| {
            header.iter().map(|own| own.0.as_str()).chain(["host"]).any(|own| own.eq_ignore_ascii_case(name))
        };
        if let Some((name, _)) = request.headers.public().iter().find(|(name, _)| is_taken(name)) {
            return Err(self.unfit(format!("it decides the header `{name}`; remove that from the task")));
        }

        let (public_base, base) = self.bases();
        let public = self.resolve(&public_base, request.uri.public(), request.query.public())?;
        let mut url = self.resolve(&base, request.uri.expose(), request.query.expose())?;
        if !self.owns(&url) {
            let origin = url.origin().ascii_serialization();
            let detail =
                format!("the connection `{}` is not for {origin}; see its settings `url` and `hosts`", self.name);
            return Err(ErrorObject::standard("authorization", 403, "host not allowed", detail));
        }
        match self.settings.auth() {
            Auth::Query => {
                // The service's link to a next page may have the parameter, with a masked value.
                let field = self.setting("field");
                let others: Pairs = url.query_pairs().into_owned().filter(|(name, _)| name != field).collect();
                url.query_pairs_mut().clear().extend_pairs(others).append_pair(field, &self.credential);
            }
            Auth::Aws => url = self.sign(url, request)?,
            _ => {}
        }

        request.uri = Redacted::new(String::from(public).into(), String::from(url).into());
        request.query = Redacted::default();
        // Also without a header, this keeps redirects within the origin.
        let headers = request.headers.expose().iter().cloned().chain(header).collect();
        request.headers = Redacted::new(request.headers.public().clone(), headers);
        Ok(())
    }

    /// The same for all requests to a tool server.
    pub(super) fn authorize_server(
        &self,
        server: &mut Address,
        headers: &mut Redacted<Pairs>,
    ) -> Result<(), ErrorObject> {
        let mut request = HttpRequest {
            method: "POST".to_owned(),
            uri: server.uri.clone(),
            headers: headers.clone(),
            query: Redacted::default(),
            body: Redacted::default(),
            output: HttpOutput::Content,
            redirect: false,
            authentication: server.authentication.clone(),
            files: HttpFiles::default(),
        };
        self.authorize(&mut request)?;
        server.uri = request.uri;
        *headers = request.headers;
        Ok(())
    }

    /// Whether `url` may receive the credential.
    pub(super) fn owns(&self, url: &Url) -> bool {
        Url::parse(&self.bases().1).is_ok_and(|base| base.origin() == url.origin()) || self.settings.lists("hosts", url)
    }

    /// Finds the credential if a server repeats it.
    pub(super) fn mask(&self) -> Mask {
        let mut forms = vec![self.credential.clone()];
        match (self.settings.auth(), Url::parse(&self.credential)) {
            (Auth::Basic, _) => forms.push(self.basic()),
            (Auth::Address, Ok(url)) => forms.push(url.query().unwrap_or(url.path()).to_owned()),
            _ => {}
        }
        Mask::of([forms.into()].iter())
    }

    fn setting(&self, name: &str) -> &str {
        self.settings.get(name).unwrap_or_default()
    }

    fn basic(&self) -> String {
        STANDARD.encode(format!("{}:{}", self.setting("user"), self.credential))
    }

    fn header(&self) -> Option<(String, String)> {
        let (name, value) = match self.settings.auth() {
            Auth::None | Auth::Query | Auth::Path | Auth::Address | Auth::Aws => return None,
            Auth::Header => (self.setting("field"), self.credential.clone()),
            Auth::Basic => ("authorization", format!("Basic {}", self.basic())),
            Auth::Bearer | Auth::OAuth | Auth::ClientCredentials | Auth::ServiceAccount => {
                ("authorization", format!("Bearer {}", self.credential))
            }
        };
        Some((name.to_owned(), value))
    }

    /// Its address for messages, and the real one. Both are empty if it has only `hosts`.
    fn bases(&self) -> (String, String) {
        match Url::parse(&self.credential) {
            Ok(url) if self.settings.auth() == Auth::Address => {
                (format!("{}/***", url.origin().ascii_serialization()), self.credential.clone())
            }
            _ => {
                let with = |secret: &str| self.setting("url").replace(SECRET_PLACE, secret);
                (with("***"), with(&self.credential))
            }
        }
    }

    /// The address that `uri` and `query` mean.
    fn resolve(&self, base: &str, uri: &str, query: &Pairs) -> Result<Url, ErrorObject> {
        let mut url = match Url::parse(uri) {
            Ok(url) if self.settings.lists(REPLACED_HOSTS, &url) => self.below(base, url.path(), url.query())?,
            Ok(url) => url,
            Err(_) if uri.is_empty() || uri.starts_with('/') => match uri.split_once('?') {
                Some((path, query)) => self.below(base, path, Some(query))?,
                None => self.below(base, uri, None)?,
            },
            Err(error) => return Err(self.unfit(format!("the address is not valid: {error}"))),
        };
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        Ok(url)
    }

    fn below(&self, base: &str, path: &str, query: Option<&str>) -> Result<Url, ErrorObject> {
        let mut url = Url::parse(base).map_err(|_| self.unfit("it has no `url`, so the task needs a whole address"))?;
        if !path.is_empty() {
            let folder = url.path().trim_end_matches('/').to_owned();
            url.set_path(&format!("{folder}{path}"));
        }
        let queries = url.query().into_iter().chain(query).collect::<Vec<_>>().join("&");
        url.set_query(Some(queries.as_str()).filter(|queries| !queries.is_empty()));
        Ok(url)
    }

    fn sign(&self, url: Url, request: &HttpRequest) -> Result<Url, ErrorObject> {
        let methods = [Method::Get, Method::Head, Method::Put, Method::Post, Method::Delete];
        let method = methods.into_iter().find(|method| method.to_str() == request.method);
        let method = method.ok_or_else(|| self.unfit(format!("S3 has no method {}", request.method)))?;
        let now = jiff::Timestamp::from_millisecond(site_clock().now().0 as i64).map_err(|error| self.unfit(error))?;

        let mut query: Pairs = url.query_pairs().into_owned().collect();
        query.sort();
        let lower_case = |(name, value): &(String, String)| (name.to_ascii_lowercase(), value.clone());
        let mut headers: Pairs = request.headers.expose().iter().map(lower_case).collect();
        headers.sort();

        Ok(rusty_s3::signing::sign(
            &now,
            method,
            url,
            self.setting("user"),
            &self.credential,
            None,
            self.setting("region"),
            SIGNATURE_SECONDS,
            query.iter().map(|(name, value)| (name.as_str(), value.as_str())),
            headers.iter().map(|(name, value)| (name.as_str(), value.as_str())),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connections::Settings;

    /// The public and the real address of a request for `uri`, or the title of the error.
    fn addresses(kind: &str, given: &[(&str, &str)], uri: &str) -> Result<[String; 2], String> {
        let given = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let connection = Connection {
            name: "crm".to_owned(),
            kind: kind.to_owned(),
            settings: Settings::complete(kind, None, given).unwrap(),
            credential: "1:key".to_owned(),
            connector: None,
            is_refused: false,
            has_gate: false,
        };
        let mut server = Address { uri: uri.to_owned().into(), authentication: None };
        connection.authorize_server(&mut server, &mut Redacted::default()).map_err(|error| error.title.unwrap())?;
        Ok([server.uri.public().to_string(), server.uri.expose().to_string()])
    }

    #[test]
    fn credential_goes_only_to_its_own_origins() {
        let given = [("url", "https://a.example/v1/?v=2"), ("hosts", "b.example")];
        for (uri, expected) in [
            ("", "https://a.example/v1/?v=2"),
            ("/x?y=1", "https://a.example/v1/x?v=2&y=1"),
            ("//c.example/x", "https://a.example/v1//c.example/x?v=2"),
            ("https://B.example:443/x", "https://b.example/x"),
        ] {
            assert_eq!(addresses("http", &given, uri).unwrap()[1], expected);
        }
        for uri in [
            "http://a.example/v1",
            "https://a.example:8443/v1",
            "https://a.example.c.example/",
            "https://a.example@c.example/",
            "https://c.example\\@a.example/",
        ] {
            assert_eq!(addresses("http", &given, uri).unwrap_err(), "host not allowed", "{uri}");
        }
    }

    #[test]
    fn secret_in_an_address_stays_out_of_its_public_form() {
        let sent = addresses("telegram", &[], "/getMe").unwrap();
        assert_eq!(sent, ["https://api.telegram.org/bot***/getMe", "https://api.telegram.org/bot1:key/getMe"]);

        let sent = addresses("http", &[("url", "https://a.example"), ("auth", "query"), ("field", "k")], "/x").unwrap();
        assert_eq!(sent, ["https://a.example/x", "https://a.example/x?k=1%3Akey"]);
    }
}

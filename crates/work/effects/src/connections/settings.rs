//! The plain settings of a connection. All types share one vocabulary, and a type only supplies defaults. Pure.
//!
//! The defaults are copied when a connection is created. So a new version of a connector cannot send its credential elsewhere.

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use fleet_workflow::connector::{self, Connector, HTTP};
use fleet_workflow::dsl::call::connection::CONNECTED_SERVERS;
use reqwest::Url;
use serde::{Deserialize, Serialize};

use crate::JsonClient;

/// The place of the secret in the `url` of [`Auth::Path`].
pub(super) const SECRET_PLACE: &str = "{secret}";
/// The hosts of a type whose requests go to `url` instead. Users do not set it.
pub(super) const REPLACED_HOSTS: &str = "replacedHosts";
const VALUE_BYTES_MAX: usize = 2_048;

/// How a connection proves its identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Auth {
    /// Not at all.
    None,
    /// With its secret as a bearer token.
    Bearer,
    /// With a user and a password.
    Basic,
    /// With its secret in a header.
    Header,
    /// With its secret in the query.
    Query,
    /// With its secret in the path.
    Path,
    /// Its address is the secret.
    Address,
    /// With a signature for S3.
    Aws,
    /// With the tokens from a person's sign-in.
    OAuth,
    /// With tokens for an application.
    ClientCredentials,
    /// With tokens for the key of a service account at Google.
    ServiceAccount,
}

/// The optional settings of the ways that have a `clientId`.
const OF_CLIENTS: &[&str] = &["scopes", "tenant", "clientAuth", "renewOn"];

/// Each way with its name, its required settings and its optional ones.
const WAYS: [(Auth, &str, &[&str], &[&str]); 11] = [
    (Auth::None, "none", &[], &[]),
    (Auth::Bearer, "bearer", &[], &[]),
    (Auth::Basic, "basic", &["user"], &[]),
    (Auth::Header, "header", &["field"], &[]),
    (Auth::Query, "query", &["field"], &[]),
    (Auth::Path, "path", &["url"], &[]),
    (Auth::Address, "address", &[], &[]),
    (Auth::Aws, "aws", &["user", "region"], &[]),
    (Auth::OAuth, "oauth", &["clientId", "authorizeUrl", "tokenUrl"], OF_CLIENTS),
    (Auth::ClientCredentials, "client-credentials", &["clientId", "tokenUrl"], OF_CLIENTS),
    (Auth::ServiceAccount, "service-account", &["tokenUrl", "scopes"], &["subject", "renewOn"]),
];

impl Auth {
    /// Whether the site obtains access tokens for it. Robots then never see the secret.
    pub fn has_tokens(self) -> bool {
        matches!(self, Self::OAuth | Self::ClientCredentials | Self::ServiceAccount)
    }
}

/// The types that every site has.
pub fn types() -> impl Iterator<Item = &'static str> {
    [HTTP].into_iter().chain(CONNECTED_SERVERS).chain(connector::built_in_names())
}

/// The settings with the server of this type, of which it needs one, and its further ones.
fn of_type(kind: &str) -> (&'static [&'static str], &'static [&'static str]) {
    match kind {
        "email" => (&["smtp", "imap"], &["user", "tls", "caFile"]),
        "sql" => (&["url"], &["user", "tls", "verify", "caFile"]),
        "sftp" => (&["server"], &["user", "hostKey", "knownHostsFile"]),
        "ftp" => (&["server"], &["user", "tls", "caFile"]),
        _ => (&["url", "hosts"], &["test"]),
    }
}

/// Checked settings, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Settings(pub BTreeMap<String, String>);

impl Settings {
    /// The `given` settings of a new connection, with the defaults of its type. `own` is the connector that a user has made.
    ///
    /// # Errors
    /// `InvalidInput` for a setting that is missing, wrong or without effect. It never repeats a value.
    pub fn complete(kind: &str, own: Option<&Connector>, given: BTreeMap<String, String>) -> Result<Self, Error> {
        if own.is_none() && !types().any(|known| known == kind) {
            let known = types().collect::<Vec<_>>().join(", ");
            return Err(invalid(format!(
                "there is no type `{kind}`; use one of {known}, or deploy its connector first"
            )));
        }
        let connector = own.or_else(|| connector::built_in(kind));
        let mut all = connector.map(|connector| connector.connection.clone()).unwrap_or_default();

        let default = if CONNECTED_SERVERS.contains(&kind) { "basic" } else { "bearer" };
        let word = given.get("auth").or(all.get("auth")).map_or(default, String::as_str);
        let (auth, word, required, optional) = WAYS
            .into_iter()
            .find(|way| way.1 == word)
            .ok_or_else(|| invalid(format!("`auth` must be one of {}", WAYS.map(|way| way.1).join(", "))))?;

        let (servers, further) = of_type(kind);
        let standard = [&["auth"], servers, further, required, optional, &["rate", "concurrency"]].concat();
        let app_scopes = all.remove("appScopes").filter(|_| auth == Auth::ClientCredentials);
        all.extend(app_scopes.map(|scopes| ("scopes".to_owned(), scopes)));
        let is_of_a_way = |name: &str| WAYS.iter().any(|way| way.2.contains(&name) || way.3.contains(&name));
        all.retain(|name, _| standard.contains(&name.as_str()) || !is_of_a_way(name));
        for name in standard {
            all.entry(name.to_owned()).or_default();
        }
        if let Some(unknown) = given.keys().find(|name| !all.contains_key(*name)) {
            let known = all.into_keys().collect::<Vec<_>>().join(", ");
            return Err(invalid(format!(
                "with `auth={word}`, the type `{kind}` has no setting `{unknown}`; it has {known}"
            )));
        }

        if given.get("url").is_some_and(|url| !url.is_empty()) {
            // A stand-in for the service must be the only one that gets the credential.
            let hosts = all.remove("hosts").filter(|_| all.get("url").is_some_and(String::is_empty));
            all.extend(hosts.map(|hosts| (REPLACED_HOSTS.to_owned(), hosts)));
        }
        all.extend(given.into_iter().map(|(name, value)| (name, value.trim().to_owned())));
        all.insert("auth".to_owned(), word.to_owned());
        all.retain(|_, value| !value.is_empty());

        let mut settings = Self(all);
        settings.check_required(kind, required)?;
        settings.fill_in()?;
        settings.0.iter().try_for_each(|(name, value)| check_value(kind, name, value))?;
        Ok(settings)
    }

    fn check_required(&self, kind: &str, required: &[&str]) -> Result<(), Error> {
        let auth = self.auth();
        let word = self.get("auth").unwrap_or_default();
        let suits_tools = matches!(auth, Auth::None | Auth::Basic) || kind == "email" && auth.has_tokens();
        if CONNECTED_SERVERS.contains(&kind) && !suits_tools {
            return Err(invalid(format!("the type `{kind}` does not support `auth={word}`")));
        }

        let (servers, _) = of_type(kind);
        match (servers.iter().any(|name| self.get(name).is_some()), auth) {
            (true, Auth::Address) => return Err(invalid("the address is the secret; remove `url` and `hosts`")),
            (false, Auth::Address) | (true, _) => {}
            (false, _) => return Err(invalid(format!("the setting `{}` is missing", servers.join("` or `")))),
        }
        if let Some(name) = required.iter().find(|name| self.get(name).is_none()) {
            return Err(invalid(format!("`auth={word}` needs the setting `{name}`")));
        }
        if (auth == Auth::Path) != self.get("url").is_some_and(|url| url.contains(SECRET_PLACE)) {
            return Err(invalid(format!("`auth=path` and `{SECRET_PLACE}` in `url` need each other")));
        }
        Ok(())
    }

    /// Replaces `{tenant}` and `{region}` in the other settings.
    fn fill_in(&mut self) -> Result<(), Error> {
        for name in ["tenant", "region"] {
            let place = format!("{{{name}}}");
            let is_word = |text: &&str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
            let word = self.get(name).filter(is_word).map(str::to_owned);
            for value in self.0.values_mut().filter(|value| value.contains(&place)) {
                let missing = || invalid(format!("the setting `{name}` is missing, or is not one word"));
                *value = value.replace(&place, word.as_ref().ok_or_else(missing)?);
            }
        }
        Ok(())
    }

    /// Checks that `secret` fits the way of authentication.
    ///
    /// # Errors
    /// `InvalidInput`, without the secret.
    pub fn check_secret(&self, secret: &str) -> Result<(), Error> {
        let is_pasted_badly = secret.contains(char::is_control) || secret != secret.trim();
        Err(invalid(match self.auth() {
            Auth::None if !secret.is_empty() => "with `auth=none`, a connection has no secret",
            // A public client has no secret.
            Auth::None | Auth::OAuth => return Ok(()),
            _ if secret.is_empty() => "the secret is empty; for a server without a login, set `auth=none`",
            Auth::Basic | Auth::ServiceAccount => return Ok(()),
            _ if is_pasted_badly => "the secret has a line break, or a space at its start or end",
            Auth::Address if web_address(secret).is_none() => "the secret must be the address, with https://",
            _ => return Ok(()),
        }))
    }

    /// The setting `name`. It is never empty.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// How the connection proves its identity.
    pub fn auth(&self) -> Auth {
        WAYS.iter().find(|way| self.get("auth") == Some(way.1)).map_or(Auth::None, |way| way.0)
    }

    /// Whether the setting `renewOn` says that the server refuses an expired token with this `status`.
    pub(super) fn renews_on(&self, status: u16) -> bool {
        self.get("renewOn").is_some_and(|list| refusals(list).any(|own| own == Some(status)))
    }

    /// Whether the list of hosts in the setting `name` has the origin of `url`.
    pub(super) fn lists(&self, name: &str, url: &Url) -> bool {
        hosts(self.get(name).unwrap_or_default()).flatten().any(|host| host.origin() == url.origin())
    }
}

/// The origins in a list; `None` for an entry that is none.
fn hosts(list: &str) -> impl Iterator<Item = Option<Url>> {
    list.split([' ', ',']).filter(|host| !host.is_empty()).map(|host| {
        let url = if host.contains("://") { web_address(host) } else { web_address(&format!("https://{host}")) };
        url.filter(|url| url.path() == "/" && !host.contains('*'))
    })
}

/// The statuses in a list; `None` for an entry that does not say that the server has done nothing.
fn refusals(list: &str) -> impl Iterator<Item = Option<u16>> {
    list.split_whitespace()
        .map(|word| word.parse::<u16>().ok().filter(|status| matches!(status, 400..=407 | 409..=498)))
}

fn web_address(text: &str) -> Option<Url> {
    Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.username().is_empty())
}

fn check_value(kind: &str, name: &str, value: &str) -> Result<(), Error> {
    let is_web = || web_address(value).is_some_and(|url| !url.authority().contains('{') && url.fragment().is_none());
    let rule = match name {
        _ if value.len() > VALUE_BYTES_MAX => &format!("have at most {VALUE_BYTES_MAX} bytes"),
        _ if Url::parse(value).is_ok_and(|url| url.password().is_some()) => {
            "not contain a password, because settings are shown; give that as the secret"
        }
        "url" if kind != "sql" && !is_web() => "be an address such as https://api.example/v1",
        "hosts" if hosts(value).any(|host| host.is_none()) => "list hosts without a path or `*`, separated by spaces",
        "authorizeUrl" | "tokenUrl" if !JsonClient::accepts(value) => "be an address with https",
        "tls" | "verify" if value.parse::<bool>().is_err() => "be true or false",
        "rate" if super::gate::read_rate(value).is_none() => "be a number of requests per `s`, `m` or `h`, such as 2/s",
        "concurrency" if value.parse::<std::num::NonZeroUsize>().is_err() => "be a whole number from 1",
        "renewOn" if refusals(value).any(|status| status.is_none()) => "list statuses from 400 to 498, except 408",
        "clientAuth" if !matches!(value, "basic" | "post") => "be basic or post",
        _ => return Ok(()),
    };
    Err(invalid(format!("the setting `{name}` must {rule}")))
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complete(kind: &str, given: &str) -> Result<Settings, Error> {
        let pairs = given.split(' ').filter_map(|pair| pair.split_once('='));
        Settings::complete(kind, None, pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    #[test]
    fn wrong_or_useless_settings_are_refused() {
        for (kind, given, reason) in [
            ("slak", "", "no type `slak`"),
            ("http", "", "`url` or `hosts` is missing"),
            ("http", "url=api.example", "must be an address"),
            ("http", "url=https://a.example user=ada", "no setting `user`"),
            ("http", "url=https://a.example replacedHosts=b.example", "no setting"),
            ("http", "url=https://a.example auth=header", "needs the setting `field`"),
            ("http", "hosts=a.example/v1", "without a path"),
            ("http", "url=https://{secret}.example auth=path", "must be an address"),
            ("sql", "url=postgres://ada:hunter2@db/shop user=ada", "not contain a password"),
            ("sql", "url=postgres://db/shop auth=bearer", "does not support"),
            ("ftp", "server=ftp://a user=ada tls=no", "true or false"),
            ("telegram", "url=https://a.example", "need each other"),
            ("google", "clientId=a tokenUrl=http://a.example", "with https"),
            ("google", "clientId=a renewOn=503", "from 400 to 498"),
        ] {
            let message = complete(kind, given).unwrap_err().to_string();
            assert!(message.contains(reason) && !message.contains("hunter2"), "{given}: {message}");
        }
    }

    #[test]
    fn application_gets_its_tenant_and_its_own_scopes() {
        let settings = complete("microsoft", "auth=client-credentials clientId=a tenant=shop.example").unwrap();
        assert_eq!(settings.get("tokenUrl"), Some("https://login.microsoftonline.com/shop.example/oauth2/v2.0/token"));
        assert_eq!(settings.get("scopes"), Some("https://graph.microsoft.com/.default"));
        assert_eq!(settings.get("authorizeUrl"), None);
    }
}

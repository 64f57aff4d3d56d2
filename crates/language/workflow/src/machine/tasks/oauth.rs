//! `authentication: oauth2` and `oidc`: prepares the token request. The robot sends it.
//!
//! Where the DSL leaves it open: the default `grant` is `client_credentials`. For the grant `refresh_token`, the token
//! is that of `subject`. If a client authenticates with a JWT, the author provides the signed assertion.

use std::borrow::Cow;

use super::super::Machine;
use super::super::effect::{Redacted, TokenRequest, TokenSource};
use super::super::event::ErrorObject;
use super::super::plan::Builder;
use super::super::state::ActivationId;
use super::super::variables::Stage;
use crate::dsl::authentication::{OAuth2Client, OAuth2Properties, OAuth2Token, SettingsError};
use crate::expr::Template;
use crate::expr::uri::UriTemplate;

/// The default path of the token endpoint, relative to the authority.
const TOKEN_PATH: &str = "/oauth2/token";
const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

/// Names and values of form fields.
type Fields<T> = Vec<(&'static str, T)>;
/// Id and secret of a client.
type Client<T> = (T, T);

/// A token request with expressions.
#[derive(Debug)]
pub(super) struct OAuth {
    authority: UriTemplate,
    /// The token endpoint. If absent, it is read from the authority's configuration.
    endpoint: Option<UriTemplate>,
    fields: Fields<Template>,
    /// Id and secret of a client that sends them in a header.
    client: Option<Client<Template>>,
    scopes: Vec<Template>,
    issuers: Vec<Template>,
    is_json: bool,
}

pub(super) fn compile(
    builder: &mut Builder<'_>,
    pointer: &str,
    properties: &OAuth2Properties,
    is_discovered: bool,
) -> Option<OAuth> {
    let mut uri = |text: &str| {
        builder.with_variables(Stage::TaskBody, pointer, |variables| UriTemplate::compile(text, variables))
    };
    let Some(authority) = &properties.authority else {
        builder.error(pointer, "the authority of the tokens is missing");
        return None;
    };
    let authority = uri(authority)?;
    let endpoint = match is_discovered {
        true => None,
        false => Some(uri(properties.endpoints.token.as_deref().unwrap_or(TOKEN_PATH))?),
    };
    let texts = |builder: &mut Builder<'_>, texts: &[String]| {
        texts.iter().map(|text| builder.text(pointer, text)).collect::<Option<Vec<_>>>()
    };
    let (fields, client) = fields_of(properties, |text| builder.text(pointer, text))?;
    Some(OAuth {
        authority,
        endpoint,
        fields,
        client,
        scopes: texts(builder, &properties.scopes)?,
        issuers: texts(builder, &properties.issuers)?,
        is_json: properties.is_json(),
    })
}

/// The fields of the request, and the client if it is sent in a header. `make` converts each text.
fn fields_of<T>(
    properties: &OAuth2Properties,
    mut make: impl FnMut(&str) -> Option<T>,
) -> Option<(Fields<T>, Option<Client<T>>)> {
    let grant = properties.grant.as_deref().unwrap_or("client_credentials");
    let default = OAuth2Client::default();
    let OAuth2Client { id, secret, assertion, authentication } = properties.client.as_ref().unwrap_or(&default);
    let authentication = authentication.as_deref().unwrap_or("client_secret_post");
    let (in_header, in_fields) = (authentication == "client_secret_basic", authentication == "client_secret_post");
    let by_assertion = matches!(authentication, "client_secret_jwt" | "private_key_jwt");
    let is_refresh = grant == "refresh_token";
    let token = |token: &Option<OAuth2Token>| token.clone().map(|token| (token.token, token.kind)).unzip();
    let (subject, subject_kind): (Option<String>, Option<String>) = token(&properties.subject);
    let (actor, actor_kind): (Option<String>, Option<String>) = token(&properties.actor);
    let optional = [
        ("username", properties.username.as_deref()),
        ("password", properties.password.as_deref()),
        ("client_id", id.as_deref().filter(|_| !in_header)),
        ("client_secret", secret.as_deref().filter(|_| in_fields)),
        ("client_assertion", assertion.as_deref().filter(|_| by_assertion)),
        ("client_assertion_type", by_assertion.then_some(ASSERTION_TYPE)),
        (if is_refresh { "refresh_token" } else { "subject_token" }, subject.as_deref()),
        ("subject_token_type", subject_kind.as_deref().filter(|_| !is_refresh)),
        ("actor_token", actor.as_deref()),
        ("actor_token_type", actor_kind.as_deref()),
    ];
    let audiences = properties.audiences.iter().map(|audience| ("audience", audience.as_str()));
    let given = optional.into_iter().filter_map(|(name, text)| Some((name, text?)));
    let texts = std::iter::once(("grant_type", grant)).chain(given).chain(audiences);
    let fields = texts.map(|(name, text)| Some((name, make(text)?)));
    let fields = fields.collect::<Option<Vec<_>>>()?;
    let mut text = |text: &Option<String>| make(text.as_deref().unwrap_or_default());
    let client = if in_header { Some((text(id)?, text(secret)?)) } else { None };
    Some((fields, client))
}

impl Machine {
    pub(super) fn token_request(&self, id: ActivationId, plan: &OAuth) -> Result<TokenRequest, ErrorObject> {
        let text = |template: &Template| self.evaluate_text(id, template);
        let texts = |templates: &[Template]| templates.iter().map(text).collect::<Result<Vec<String>, _>>();
        let authority = self.evaluate_uri(id, &plan.authority)?;
        let endpoint = plan.endpoint.as_ref().map(|endpoint| self.evaluate_uri(id, endpoint)).transpose()?;
        let source = source(&authority, endpoint);
        let fields = plan.fields.iter().map(|(name, template)| Ok(((*name).to_owned(), text(template)?)));
        let mut fields = fields.collect::<Result<Vec<_>, ErrorObject>>()?;
        if !plan.scopes.is_empty() {
            fields.push(("scope".to_owned(), texts(&plan.scopes)?.join(" ")));
        }
        let client = match &plan.client {
            Some((name, secret)) => Some((text(name)?, text(secret)?)),
            None => None,
        };
        let (fields, client, issuers) = (fields.into(), client.into(), texts(&plan.issuers)?.into());
        Ok(TokenRequest { source, fields, client, is_json: plan.is_json, issuers })
    }
}

/// The location of the token endpoint. Without one, it is read from the authority's configuration.
fn source(authority: &str, endpoint: Option<String>) -> TokenSource {
    let authority = authority.trim_end_matches('/');
    match endpoint {
        None => TokenSource::Authority(authority.to_owned()),
        Some(endpoint) if endpoint.contains("://") => TokenSource::Endpoint(endpoint),
        Some(endpoint) => TokenSource::Endpoint(format!("{authority}/{}", endpoint.trim_start_matches('/'))),
    }
}

impl TokenRequest {
    /// Creates a request whose settings are in a secret and known only to the robot.
    pub(super) fn of_settings(settings: String, is_discovered: bool) -> Self {
        let source = TokenSource::Settings { settings: settings.into(), is_discovered };
        let (fields, client, issuers) = Default::default();
        Self { source, fields, client, is_json: false, issuers }
    }

    /// Creates the final request from settings in a secret. They contain no expressions.
    ///
    /// # Errors
    /// The problem of the settings.
    pub fn settled(&self) -> Result<Cow<'_, Self>, SettingsError> {
        let TokenSource::Settings { settings, is_discovered } = &self.source else { return Ok(Cow::Borrowed(self)) };
        let properties = OAuth2Properties::of(settings.expose(), !is_discovered)?;
        let (fields, client) = fields_of(&properties, |text| Some(text.to_owned())).unwrap_or_default();
        let mut fields: Vec<_> = fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        if !properties.scopes.is_empty() {
            fields.push(("scope".to_owned(), properties.scopes.join(" ")));
        }
        let endpoint = properties.endpoints.token.as_deref().unwrap_or(TOKEN_PATH).to_owned();
        Ok(Cow::Owned(Self {
            source: source(properties.authority.as_deref().unwrap_or_default(), (!is_discovered).then_some(endpoint)),
            fields: Redacted::hidden(fields),
            client: Redacted::hidden(client),
            is_json: properties.is_json(),
            issuers: Redacted::hidden(properties.issuers),
        }))
    }
}

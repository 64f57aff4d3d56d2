//! `call: http`: an effect that contains the request with all expressions evaluated.

use super::super::Machine;
use super::super::effect::{Authentication, Effect, HttpFiles, HttpOutput, HttpRequest, TokenRequest};
use super::super::event::ErrorObject;
use super::super::fault;
use super::super::plan::{Builder, optional};
use super::super::state::ActivationId;
use super::super::variables::Stage;
use super::oauth::{self, OAuth};
use crate::dsl::authentication::{
    AuthenticationPolicy, AuthenticationReference, BearerToken, Credentials, OAuth2Policy,
};
use crate::dsl::call::http::{HttpCall, TextMap};
use crate::dsl::resource::Endpoint as Definition;
use crate::expr::place::{Composition, Place};
use crate::expr::template::to_text;
use crate::expr::uri::UriTemplate;
use crate::expr::val::Val;
use crate::expr::{Demand, Program, Template};
use crate::hosts;

/// A call over HTTP.
#[derive(Debug)]
pub(in super::super) struct Http {
    method: Template,
    endpoint: Endpoint,
    headers: Option<Pairs>,
    query: Option<Pairs>,
    body: Option<Body>,
    output: HttpOutput,
    redirect: bool,
    send_file: Option<Template>,
    save_to: Option<Template>,
}

/// The body of a request.
#[derive(Debug)]
enum Body {
    Value(Template),
    /// A text with values. The request's content type tells how to encode them.
    Text(Composition),
}

/// The address of a service, with its authentication.
#[derive(Debug)]
pub(in super::super) struct Endpoint {
    uri: UriTemplate,
    authentication: Option<Policy>,
}

/// An authentication policy with expressions.
#[derive(Debug)]
pub(super) enum Policy {
    Basic(Template, Template),
    Bearer(Template),
    Digest(Template, Template),
    Token(Box<OAuth>),
    /// The secret that contains all settings of a token request, and whether the policy is `oidc`.
    Settings(Template, bool),
}

/// Names with text values.
#[derive(Debug)]
pub(super) enum Pairs {
    Entries(Vec<(String, Template)>),
    Expression(Template),
}

impl Pairs {
    pub(super) fn is_constant(&self) -> bool {
        match self {
            Self::Entries(entries) => entries.iter().all(|(_, text)| matches!(text, Template::Literal(_))),
            Self::Expression(object) => matches!(object, Template::Literal(_)),
        }
    }
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &HttpCall) -> Option<Http> {
    Some(Http {
        method: builder.text(pointer, &call.method)?,
        endpoint: compile_endpoint(builder, pointer, &call.endpoint)?,
        headers: compile_pairs(builder, pointer, call.headers.as_ref())?,
        query: compile_pairs(builder, pointer, call.query.as_ref())?,
        body: optional(call.body.as_ref(), |body| compile_body(builder, pointer, body))?,
        output: call.output,
        redirect: call.redirect,
        send_file: optional(call.send_file.as_deref(), |path| builder.placed(pointer, &path.into(), Place::Path))?,
        save_to: optional(call.save_to.as_deref(), |path| builder.placed(pointer, &path.into(), Place::Path))?,
    })
}

fn compile_body(builder: &mut Builder<'_>, pointer: &str, body: &serde_json::Value) -> Option<Body> {
    let text = body.as_str().unwrap_or_default();
    let composed =
        builder.with_variables(Stage::TaskBody, pointer, |names| Composition::of_text(text, names, Place::Plain));
    match composed? {
        Some(composition) => Some(Body::Text(composition)),
        None if body.is_string() => builder.parameters(pointer, body).map(Body::Value),
        None => builder.value(pointer, body).map(Body::Value),
    }
}

fn compile_pairs(builder: &mut Builder<'_>, pointer: &str, pairs: Option<&TextMap>) -> Option<Option<Pairs>> {
    Some(match pairs {
        None => None,
        Some(TextMap::Expression(text)) => {
            Some(Pairs::Expression(builder.expression(Stage::TaskBody, pointer, text)?))
        }
        Some(TextMap::Entries(entries)) => {
            let entries = entries.iter().map(|(name, text)| Some((name.clone(), builder.text(pointer, text)?)));
            Some(Pairs::Entries(entries.collect::<Option<_>>()?))
        }
    })
}

pub(in super::super) fn compile_endpoint(
    builder: &mut Builder<'_>,
    pointer: &str,
    endpoint: &Definition,
) -> Option<Endpoint> {
    let uri = builder.with_variables(Stage::TaskBody, pointer, |names| UriTemplate::compile(&endpoint.uri, names))?;
    let authentication =
        optional(endpoint.authentication.as_ref(), |reference| compile_policy(builder, pointer, reference))?;
    Some(Endpoint { uri, authentication })
}

pub(super) fn compile_policy(
    builder: &mut Builder<'_>,
    pointer: &str,
    reference: &AuthenticationReference,
) -> Option<Policy> {
    let workflow = builder.workflow;
    match workflow.authentication_policy(reference) {
        Some(AuthenticationPolicy::Basic(Credentials::Inline { username, password })) => {
            Some(Policy::Basic(builder.text(pointer, username)?, builder.text(pointer, password)?))
        }
        Some(AuthenticationPolicy::Digest(Credentials::Inline { username, password })) => {
            Some(Policy::Digest(builder.text(pointer, username)?, builder.text(pointer, password)?))
        }
        Some(AuthenticationPolicy::Bearer(BearerToken::Inline(token))) => {
            Some(Policy::Bearer(builder.text(pointer, token)?))
        }
        Some(AuthenticationPolicy::Basic(Credentials::Secret(name))) => {
            Some(Policy::Basic(secret(name, "username"), secret(name, "password")))
        }
        Some(AuthenticationPolicy::Digest(Credentials::Secret(name))) => {
            Some(Policy::Digest(secret(name, "username"), secret(name, "password")))
        }
        Some(AuthenticationPolicy::Bearer(BearerToken::Secret(name))) => Some(Policy::Bearer(secret(name, "token"))),
        Some(AuthenticationPolicy::OAuth2(OAuth2Policy::Inline(properties))) => {
            oauth::compile(builder, pointer, properties, false).map(Box::new).map(Policy::Token)
        }
        Some(AuthenticationPolicy::Oidc(OAuth2Policy::Inline(properties))) => {
            oauth::compile(builder, pointer, properties, true).map(Box::new).map(Policy::Token)
        }
        Some(AuthenticationPolicy::OAuth2(OAuth2Policy::Secret(name))) => Some(Policy::Settings(whole(name), false)),
        Some(AuthenticationPolicy::Oidc(OAuth2Policy::Secret(name))) => Some(Policy::Settings(whole(name), true)),
        None => {
            builder.error(pointer, "the authentication is not in `use.authentications`");
            None
        }
    }
}

/// The value of a secret.
fn whole(name: &str) -> Template {
    Template::Expression(Program::of_secret(vec![name.to_owned()]))
}

/// A member of a secret.
fn secret(name: &str, key: &str) -> Template {
    Template::Expression(Program::of_secret(vec![name.to_owned(), key.to_owned()]))
}

impl Machine {
    pub(super) fn start_http(&mut self, id: ActivationId, plan: &Http) -> Result<(), ErrorObject> {
        let effect = self.make_effect(|machine| machine.http_request(id, plan).map(Effect::Http))?;
        self.start_effect(id, effect);
        Ok(())
    }

    fn http_request(&self, id: ActivationId, plan: &Http) -> Result<HttpRequest, ErrorObject> {
        let method = to_text(&self.evaluate_body(id, &plan.method)?).to_ascii_uppercase();
        if method.is_empty() || !method.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-') {
            return Err(fault::expression(format!("`{method}` is not an HTTP method")));
        }
        let (uri, authentication) = self.evaluate_http_endpoint(id, &plan.endpoint)?;
        let body = match &plan.body {
            Some(Body::Value(template)) => Some(self.evaluate_body(id, template)?),
            _ => None,
        };
        let headers = self.evaluate_pairs(id, plan.headers.as_ref(), "headers")?;
        let body = match &plan.body {
            Some(Body::Text(text)) => Some(self.text_body(id, text, &headers)?),
            _ => body,
        };
        Ok(HttpRequest {
            method,
            uri: uri.into(),
            headers: headers.into(),
            query: self.evaluate_pairs(id, plan.query.as_ref(), "query")?.into(),
            body: body.map(|body| body.to_json()).into(),
            output: plan.output,
            redirect: plan.redirect,
            authentication,
            files: HttpFiles {
                send: self.evaluate_path(id, plan.send_file.as_ref(), "sendFile")?,
                save: self.evaluate_path(id, plan.save_to.as_ref(), "saveTo")?,
            },
        })
    }

    /// A text body, with its values encoded for the content type in `headers`.
    fn text_body(
        &self,
        id: ActivationId,
        body: &Composition,
        headers: &[(String, String)],
    ) -> Result<Val, ErrorObject> {
        let content_type = headers.iter().find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
        let place = Place::of_body(content_type.map(|(_, value)| value.as_str()));
        let input = self.input_of(id)?;
        let text = self.with_scope(Some(id), None, |scope| body.evaluate_at(place, input, scope));
        let text = text.map_err(fault::expression)?;

        // Many servers parse such a body whatever its type, and its values would be unescaped.
        let start = text.as_text().unwrap_or_default().trim_start();
        let is_structured = ["{", "<", "[{", "[\""].iter().any(|opening| start.starts_with(opening));
        if is_structured && content_type.is_none() && self.is_strict_file() {
            return Err(fault::expression(
                "the body begins as JSON or XML does, and its values need their escapes; add the header `Content-Type`",
            ));
        }
        Ok(text)
    }

    fn evaluate_path(
        &self,
        id: ActivationId,
        path: Option<&Template>,
        name: &str,
    ) -> Result<Option<String>, ErrorObject> {
        let Some(template) = path else { return Ok(None) };
        let input = self.input_of(id)?;
        let evaluated = self.with_scope(Some(id), None, |scope| template.evaluate_noting_null(input, scope));
        let (path, has_null) = evaluated.map_err(fault::expression)?;

        // Otherwise all jobs with a mistyped name would share one file.
        if has_null {
            return Err(fault::expression(format!(
                "an expression in `{name}` gives null, so the path would be {path}"
            )));
        }
        match path.as_text().filter(|text| !text.is_empty() && !text.ends_with('/')) {
            Some(text) => Ok(Some(text.to_owned())),
            None => Err(fault::expression(format!("`{name}` must give the path of a file, not {path}"))),
        }
    }

    pub(in super::super) fn evaluate_endpoint(
        &self,
        id: ActivationId,
        endpoint: &Endpoint,
    ) -> Result<(String, Option<Authentication>), ErrorObject> {
        let uri = self.evaluate_uri(id, &endpoint.uri)?;
        Ok((uri, self.evaluate_policy_of(id, endpoint.authentication.as_ref())?))
    }

    /// As [`Self::evaluate_endpoint`], but accepts only HTTP addresses, and paths below the address of a connection.
    pub(super) fn evaluate_http_endpoint(
        &self,
        id: ActivationId,
        endpoint: &Endpoint,
    ) -> Result<(String, Option<Authentication>), ErrorObject> {
        let (uri, authentication) = self.evaluate_endpoint(id, endpoint)?;
        let has_connection = self.workflow.tasks[self.activation(id)?.task].connection.is_some();
        let is_path = uri.starts_with('/') || matches!(&endpoint.uri, UriTemplate::Parts(parts) if parts.is_empty());
        if hosts::is_http(&uri) || has_connection && is_path {
            Ok((uri, authentication))
        } else {
            Err(fault::expression(format!("`{uri}` is not an HTTP address")))
        }
    }

    /// Evaluates the values of a policy, if there is one.
    pub(super) fn evaluate_policy_of(
        &self,
        id: ActivationId,
        policy: Option<&Policy>,
    ) -> Result<Option<Authentication>, ErrorObject> {
        policy.map(|policy| self.evaluate_policy(id, policy)).transpose()
    }

    fn evaluate_policy(&self, id: ActivationId, policy: &Policy) -> Result<Authentication, ErrorObject> {
        let text = |template: &Template| self.evaluate_text(id, template);
        Ok(match policy {
            Policy::Basic(username, password) => {
                Authentication::Basic { username: text(username)?.into(), password: text(password)?.into() }
            }
            Policy::Digest(username, password) => {
                Authentication::Digest { username: text(username)?.into(), password: text(password)?.into() }
            }
            Policy::Bearer(token) => Authentication::Bearer { token: text(token)?.into() },
            Policy::Token(plan) => Authentication::Token(Box::new(self.token_request(id, plan)?)),
            Policy::Settings(settings, is_discovered) => {
                let (settings, is_discovered) = (text(settings)?, *is_discovered);
                Authentication::Token(Box::new(TokenRequest::of_settings(settings, is_discovered)))
            }
        })
    }

    pub(super) fn evaluate_pairs(
        &self,
        id: ActivationId,
        pairs: Option<&Pairs>,
        what: &str,
    ) -> Result<Vec<(String, String)>, ErrorObject> {
        match pairs {
            None => Ok(Vec::new()),
            Some(Pairs::Entries(entries)) => {
                let evaluated = entries
                    .iter()
                    .map(|(name, text)| Ok((name.clone(), self.evaluate_for(Demand::Parameter, id, text)?)));
                evaluated.collect::<Result<Vec<_>, ErrorObject>>().map(texts)
            }
            Some(Pairs::Expression(template)) => {
                let value = self.evaluate_body(id, template)?;
                let members = value.as_members();
                let members = members
                    .ok_or_else(|| fault::expression(format!("`{what}` must give an object, not {}", value.kind())))?;
                let pairs: Vec<_> = members.map(|(name, value)| (name.to_string(), value.clone())).collect();
                // Without a filter, a request would select everything.
                let absent = pairs.iter().find(|(_, value)| matches!(value, Val::Null));
                if let Some((name, _)) = absent.filter(|_| what == "query" && self.is_strict_file()) {
                    return Err(fault::expression(format!(
                        "`{name}` in `query` is null, as missing data is; to leave such members out, add `| del(.[] | nulls)`"
                    )));
                }
                Ok(texts(pairs))
            }
        }
    }
}

/// Converts values to text and omits those that are `null`.
fn texts(pairs: Vec<(String, Val)>) -> Vec<(String, String)> {
    let present = pairs.into_iter().filter(|(_, value)| !matches!(value, Val::Null));
    present.map(|(name, value)| (name, to_text(&value))).collect()
}

//! `call: openapi`.

use serde_json::{Map, Value};

use super::connection;
use super::http::read_output;
use crate::dsl::authentication::{AuthenticationReference, read_reference};
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::resource::{ExternalResource, read_resource};
use crate::dsl::value::{boolean, object, template};
use crate::machine::effect::HttpOutput;

/// A call of an operation described by an OpenAPI document.
#[derive(Clone, Debug, PartialEq)]
pub struct OpenApiCall {
    /// The document.
    pub document: ExternalResource,
    /// The operation.
    pub operation_id: String,
    /// Its parameters.
    pub parameters: Map<String, Value>,
    /// Whether its parameters contain a secret.
    pub sends_secrets: bool,
    /// How to authenticate.
    pub authentication: Option<AuthenticationReference>,
    /// The name of the connection for the operation. The document is read without it.
    pub connection: Option<String>,
    /// Format of the result.
    pub output: HttpOutput,
    /// Whether redirects are followed.
    pub redirect: bool,
}

pub(super) fn read(place: &Place<'_>, reader: &mut Reader) -> Option<OpenApiCall> {
    let what = "`with` of `call: openapi`";
    let mut fields = Fields::open(place, what, reader)?;
    let document = fields.required("document", reader, read_resource);
    let operation_id = fields.required("operationId", reader, template);
    let before = reader.expressions.len();
    let parameters = reader.sending(|reader| fields.optional("parameters", reader, object)).unwrap_or_default();
    // Earlier versions refuse every use of this variable here.
    let names_secret = |text: &str| text.contains("$secrets.") || text.contains("$secrets[");
    let sends_secrets = reader.expressions.iter().skip(before).any(|found| names_secret(&found.text));
    if sends_secrets {
        reader.requires_interpreter(Feature::SecretsInOpenApi);
    }
    let authentication = fields.optional("authentication", reader, read_reference);
    let output = fields.optional("output", reader, read_output).unwrap_or_default();
    let redirect = fields.optional("redirect", reader, boolean).unwrap_or(false);
    let connection = connection::read(&mut fields, reader);
    fields.finish(what, reader);
    let (document, operation_id) = (document?, operation_id?);
    Some(OpenApiCall {
        document,
        operation_id,
        parameters,
        sends_secrets,
        authentication,
        connection,
        output,
        redirect,
    })
}

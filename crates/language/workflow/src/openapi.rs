//! Operations described by an OpenAPI document: Swagger 2.0, OpenAPI 3.0 and 3.1.
//!
//! There are two pure steps. A robot reads the document, and [`describe`] extracts the data needed to call one
//! operation, so the journal holds a few hundred bytes instead of the document. [`Operation::request`] then combines it
//! with the call's parameters.
//!
//! Schemas are not checked, because the API itself refuses invalid data. API keys are parameters; all other credentials
//! are the `authentication` of the call.

mod body;
mod describe;
mod document;
mod error;
pub(crate) mod fill;
mod form;
mod request;
mod server;
pub(crate) mod source;
mod style;
mod yaml;

use serde::{Deserialize, Serialize};

pub use self::describe::describe;
pub use self::error::{DocumentError, RequestError, VariableError};
pub use self::fill::AddressTooLong;
pub use self::request::Request;
pub use self::server::{Server, Variable};

/// The data needed to call an operation. It is stored in journals, so new fields need a default with which a request
/// stays the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Operation {
    /// Method, upper case.
    pub method: String,
    /// Absolute URI, with a `{name}` for each path parameter.
    pub uri: String,
    /// Its server, if the address has variables that a call may set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<Server>,
    /// Its parameters, without the body.
    pub parameters: Vec<Parameter>,
    /// Its body, if it has one.
    pub body: Option<Body>,
    /// Whether it can return JSON. Used if there is no `accept`.
    pub answers_json: bool,
    /// The media types of a successful response, for the header `Accept`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept: Option<String>,
}

/// A parameter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Parameter {
    /// Its name.
    pub name: String,
    /// The part of the request that contains it.
    pub place: Place,
    /// Whether it is required.
    pub required: bool,
    /// The format of an array or object.
    pub notation: Notation,
    /// With [`Notation::Deep`]: whether arrays and nested objects are written as `name[0][key]=value`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_nested: bool,
    /// Whether reserved characters such as `/` and `:` are not encoded in a query.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_reserved: bool,
}

impl Parameter {
    /// An optional parameter.
    fn new(name: &str, place: Place, notation: Notation) -> Self {
        Self { name: name.to_owned(), place, required: false, notation, is_nested: false, allows_reserved: false }
    }
}

/// The part of a request that contains a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Place {
    /// The path.
    Path,
    /// The query.
    Query,
    /// A header.
    Header,
    /// The header `Cookie`.
    Cookie,
    /// A form in the body.
    Form,
}

/// The format of an array or object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Notation {
    /// Each element has the name of the parameter, each member its own: `a=1&a=2`.
    Repeated,
    /// One value, joined with this separator: `a=1,2`.
    Joined(char),
    /// One value, joined with commas; members are written as `key=value`.
    Pairs,
    /// Each member is written as `name[key]=value`.
    Deep,
    /// JSON.
    Json,
    /// In a path: `.1,2`, or exploded `.1.2`.
    Label {
        /// Whether each part has its own separator.
        explode: bool,
    },
    /// In a path: `;a=1,2`, or exploded `;a=1;a=2`.
    Matrix {
        /// Whether each part has its own name.
        explode: bool,
    },
}

/// The body of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Body {
    /// The parameter that contains the body; `None` if it is a form made of parameters.
    pub name: Option<String>,
    /// Whether it is required.
    pub required: bool,
    /// Its media type.
    pub media_type: String,
    /// The fields of a form that need a certain format. Jobs of older interpreter versions have no list: the members of
    /// an object are fields of the form.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<Field>>,
}

/// The format of a form's field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Field {
    /// Its name.
    pub name: String,
    /// In a URL-encoded form, the format of an array or object. By default an object is JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notation: Option<Notation>,
    /// In a URL-encoded form, whether reserved characters are not encoded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_reserved: bool,
    /// In a multipart form, its media type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub media_type: Option<String>,
    /// In a multipart form, whether it is sent with a file name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_file: bool,
}

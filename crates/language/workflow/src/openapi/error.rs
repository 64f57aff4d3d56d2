//! Why a document gives no operation or channel, and why the parameters of a call give no request.

use super::fill::AddressTooLong;

/// Why an OpenAPI or AsyncAPI document cannot be used for a call. The message follows the address of the document.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DocumentError {
    /// The document is above this limit.
    #[error("it has more than {0} bytes")]
    TooLarge(usize),
    /// One of its parts is above this limit.
    #[error("a part of it that the operation needs has more than {0} bytes")]
    PartTooLarge(usize),
    /// It has another encoding.
    #[error("it is not UTF-8 text")]
    NotText,
    /// It begins as JSON, but has this mistake.
    #[error("it is not valid JSON: {0}")]
    NotJson(String),
    /// It cannot be converted from YAML, for this reason.
    #[error("{0}")]
    NotYaml(String),
    /// It is neither JSON nor YAML.
    #[error("line {line}: {message}")]
    Syntax {
        /// The line of the mistake, from 1.
        line: u32,
        /// The mistake.
        message: String,
    },
    /// This `$ref` leads nowhere.
    #[error("it refers to `{0}`, which is not in the document")]
    DanglingReference(String),
    /// A chain of `$ref` has no end.
    #[error("its references go round in a circle")]
    CircularReferences,
    /// The call names a part that the document lacks.
    #[error("it has no {what} `{name}`{}", suggested(.similar.as_deref()))]
    NotFound {
        /// The kind of the part, such as `operation`.
        what: &'static str,
        /// The name in the call.
        name: String,
        /// The closest name in the document.
        similar: Option<String>,
    },
    /// It lacks a member that the call needs. The text names it.
    #[error("{0}")]
    Incomplete(String),
    /// It uses a version, protocol or format that Fleet does not support. The text names it.
    #[error("{0}")]
    Unsupported(String),
    /// The call does not fit the document. The text says how.
    #[error("{0}")]
    WrongCall(String),
    /// The address of its server cannot be completed.
    #[error(transparent)]
    Variable(#[from] VariableError),
}

/// The message, for callers that only show it.
impl From<DocumentError> for String {
    fn from(error: DocumentError) -> Self {
        error.to_string()
    }
}

impl From<AddressTooLong> for DocumentError {
    fn from(error: AddressTooLong) -> Self {
        Self::Variable(VariableError::TooLong(error))
    }
}

fn suggested(similar: Option<&str>) -> String {
    similar.map(|name| format!("; did you mean `{name}`?")).unwrap_or_default()
}

/// Why the variables in the address of a server cannot be replaced.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VariableError {
    /// The document lists other values.
    #[error("`{value}` is not a value of the server variable `{name}`; it can be {}", .offered.join(", "))]
    NotOffered {
        /// The name of the variable.
        name: String,
        /// The value in the call.
        value: String,
        /// The values in the document.
        offered: Vec<String>,
    },
    /// A value could select another host or another API.
    #[error("`{value}` cannot be the server variable `{name}`: use letters, digits and `-._~:`")]
    Unsafe {
        /// The name of the variable.
        name: String,
        /// The value in the call.
        value: String,
    },
    /// The address is above its limit.
    #[error(transparent)]
    TooLong(#[from] AddressTooLong),
}

/// Why the parameters of a call give no request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// This parameter is required.
    #[error("the operation needs the parameter `{0}`")]
    Missing(String),
    /// The call has this parameter, but the operation takes none.
    #[error("the operation has no parameters, so no `{0}`")]
    Unexpected(String),
    /// The operation takes other parameters.
    #[error("the operation has no parameter `{name}`; it has {}", .known.join(", "))]
    Unknown {
        /// The name in the call.
        name: String,
        /// The parameters of the operation.
        known: Vec<String>,
    },
    /// A secret would have to be encoded for this place.
    #[error("a secret cannot be sent in {0}")]
    MisplacedSecret(&'static str),
    /// This parameter has a secret inside a structure.
    #[error("the secret in the parameter `{0}` must be its whole value")]
    NestedSecret(String),
    /// A value would select another operation.
    #[error("`{value}` cannot stand for `{segment}` in a path: it leads somewhere else")]
    OtherPath {
        /// The segment as the document has it.
        segment: String,
        /// What it would become.
        value: String,
    },
    /// This parameter is a multipart form.
    #[error("`{0}` is a form: it must be an object")]
    FormWithoutObject(String),
    /// The address of the server cannot be completed.
    #[error(transparent)]
    Variable(#[from] VariableError),
    /// The address is above its limit.
    #[error(transparent)]
    TooLong(#[from] AddressTooLong),
}

/// The message, for callers that only show it.
impl From<RequestError> for String {
    fn from(error: RequestError) -> Self {
        error.to_string()
    }
}

//! `with.connection`: the name of a stored connection, in place of a server and a credential.
//!
//! The name is never an expression. Placement and policies must know it before the job runs, and data must not select a
//! credential.

use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Form, Place, Reader};
use crate::dsl::resource::{Endpoint, check_template, read_endpoint};
use crate::dsl::value::text;

/// The key of the name.
pub const CONNECTION: &str = "connection";
/// The standard servers whose tools take a connection. Each is also a type of connections.
pub const CONNECTED_SERVERS: [&str; 4] = ["email", "ftp", "sftp", "sql"];
/// The arguments of these tools that a connection replaces.
pub const LOGIN_ARGUMENTS: [&str; 11] = [
    "server",
    "url",
    "user",
    "password",
    "oauth",
    "privateKey",
    "hostKey",
    "knownHostsFile",
    "tls",
    "verify",
    "caFile",
];
/// The rule of [`is_name`], for messages.
pub const NAME_RULE: &str = "1 to 63 letters, digits, `-` and `_`";

/// Whether a connection may have this `name` in its namespace.
pub fn is_name(name: &str) -> bool {
    (1..=63).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// Reads the name, if the call has one.
pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<String> {
    fields.optional(CONNECTION, reader, read_name)
}

pub(in crate::dsl) fn read_name(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let name = text(place, reader)?;
    reader.requires_interpreter(Feature::Connections);
    if !is_name(&name) {
        let rule = format!("write {NAME_RULE}, without the namespace or an expression");
        reader.problem(place, format!("`{name}` is not the name of a connection: {rule}"));
    }
    Some(name)
}

/// Reads the endpoint of a call with a connection. It may be a path below the connection's address.
pub(super) fn read_path_or_endpoint(place: &Place<'_>, reader: &mut Reader) -> Option<Endpoint> {
    let Some(path) = place.as_text().filter(|text| text.starts_with('/')) else { return read_endpoint(place, reader) };
    if path.contains("${") {
        reader.sending(|reader| reader.note_expression(place, Form::Text, path));
    } else if let Err(why) = check_template(path) {
        reader.problem(place, format!("`{path}` is not a path: {why}"));
    }
    Some(Endpoint { uri: text(place, reader)?, authentication: None })
}

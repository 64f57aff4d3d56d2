//! Warns about a credential that is written into the file. A deployed version never changes, and everyone who may read
//! the workflow can read the credential.

use std::ops::Range;

use crate::dsl::reader::Reader;
use crate::dsl::task::TaskKind;
use crate::dsl::{EvaluateMode, Workflow};
use crate::problem::Severity;
use crate::source::{Content, Node, pointer_join};

/// Ends of the names of credentials, in lower case and without separators.
const CREDENTIALS: [&str; 12] = [
    "password",
    "pwd",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "apikey",
    "privatekey",
    "secretkey",
    "secretaccesskey",
    "signinkey",
    "authorization",
];

/// Ends of the names of tokens that only mark a position in a list.
const POSITIONS: [&str; 6] = ["pagetoken", "nexttoken", "continuationtoken", "synctoken", "skiptoken", "deltatoken"];

/// Checks the arguments of all calls and processes, and the authentication policies in `use`.
pub(super) fn check(root: &Node, workflow: &Workflow, reader: &mut Reader) {
    let arguments = workflow.all_tasks().into_iter().filter_map(|task| match task.kind {
        TaskKind::Call(crate::dsl::call::Call::Code(_)) => None,
        TaskKind::Call(_) => Some(pointer_join(&task.pointer, "with")),
        TaskKind::Run(_) => Some(pointer_join(&task.pointer, "run")),
        _ => None,
    });
    let mut places: Vec<(String, &Node)> = arguments
        .chain(["/use/authentications".to_owned()])
        .filter_map(|pointer| root.at(&pointer).map(|node| (pointer, node)))
        .collect();

    while let Some((pointer, node)) = places.pop() {
        if let Content::Object(members) = &node.content {
            // The tasks of a subscription are checked as tasks.
            let members = members.iter().filter(|member| member.key != "foreach");
            places.extend(members.map(|member| (pointer_join(&pointer, &member.key), &member.value)));
        } else if let Content::Array(items) = &node.content {
            places.extend(items.iter().enumerate().map(|(index, item)| (format!("{pointer}/{index}"), item)));
        } else if is_constant(node, workflow.evaluate.mode) && (is_credential(&pointer) || has_password(node)) {
            let message = "everyone who can read the workflow can read this credential; store it with `fleetctl secret \
                           set NAME`, list it in `use.secrets`, and write `${ $secrets.NAME }`";
            reader.note(pointer, node.position, Severity::Warning, message.to_owned());
        }
    }
}

/// Whether the value at `pointer` in a task is a credential.
pub fn is_credential(pointer: &str) -> bool {
    let last = pointer.rsplit('/').next().unwrap_or_default();
    let name: String =
        last.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect();
    let ends_with = |ends: &[&str]| ends.iter().any(|end| name.ends_with(end));
    let is_directory = ["PWD", "OLDPWD"].contains(&last);
    let is_pass = last.ends_with("_PASS");
    (ends_with(&CREDENTIALS) || is_pass) && !ends_with(&POSITIONS) && !is_directory
        || pointer.ends_with("/client/assertion")
}

/// The places of the credentials in an address or a connection string, in their order.
pub(crate) fn credentials_in(text: &str) -> Vec<Range<usize>> {
    let mut places: Vec<Range<usize>> = password_in(text).into_iter().collect();
    for (separator, _) in text.match_indices(['?', '&', ';']) {
        let pair = text[separator + 1..].split(['?', '&', ';', '#', '"', '\'', '\n']).next().unwrap_or_default();
        let Some((name, value)) = pair.split_once('=') else { continue };
        let start = separator + 1 + name.len() + 1;
        let value = value.split(' ').next().unwrap_or_default();

        // A variable or a template stands for a value from elsewhere.
        let is_constant = !value.is_empty() && !value.starts_with(['$', '{', '`']);
        if is_constant && is_credential(name.trim()) && places.last().is_none_or(|last| last.end <= start) {
            places.push(start..start + value.len());
        }
    }
    places
}

/// The place of the password in an address such as `postgres://user:password@host`.
fn password_in(address: &str) -> Option<Range<usize>> {
    let (scheme, rest) = address.split_once("://").filter(|_| !address.contains(char::is_whitespace))?;
    let (account, _) = rest.split(['/', '?', '#']).next()?.rsplit_once('@')?;
    let (user, password) = account.split_once(':').filter(|(_, password)| !password.is_empty())?;
    let start = scheme.len() + "://".len() + user.len() + 1;
    Some(start..start + password.len())
}

fn has_password(node: &Node) -> bool {
    matches!(&node.content, Content::Text(text) if !credentials_in(text).is_empty())
}

fn is_constant(node: &Node, mode: EvaluateMode) -> bool {
    match &node.content {
        Content::Text(text) if mode == EvaluateMode::Loose && text.starts_with(['.', '$']) => false,
        Content::Text(text) => !text.is_empty() && !text.contains("${"),
        _ => node.to_value().is_number(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_found_in_addresses_and_connection_strings() {
        for (text, expected) in [
            ("https://u:one@h/p?a=1&api_key=two#x", &["one", "two"][..]),
            ("Server=x;User Id=u;Password=three;", &["three"]),
            ("https://h/p?pageToken=1&token={token}&secret=", &[]),
            ("cd x; token=$(cat t); PWD=/x", &[]),
        ] {
            let found: Vec<&str> = credentials_in(text).into_iter().map(|place| &text[place]).collect();
            assert_eq!(found, expected, "{text}");
        }
        assert_eq!(["MYSQL_PWD", "DB_PASS", "PWD", "bypass"].map(is_credential), [true, true, false, false]);
    }
}

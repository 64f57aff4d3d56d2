//! Warns about a credential that is written into the file. A deployed version never changes, and everyone who may read
//! the workflow can read the credential.

use crate::dsl::reader::Reader;
use crate::dsl::task::TaskKind;
use crate::dsl::{EvaluateMode, Workflow};
use crate::problem::Severity;
use crate::source::{Content, Node, pointer_join};

/// Ends of the pointers of credentials, in lower case.
const CREDENTIALS: [&str; 14] = [
    "/password",
    "/passphrase",
    "/privatekey",
    "/signinkey",
    "/with/secret",
    "/client/secret",
    "/client/assertion",
    "/clientsecret",
    "/refreshtoken",
    "/accesstoken",
    "/bearer/token",
    "/subject/token",
    "/actor/token",
    "/headers/authorization",
];

/// Checks the arguments of all calls, and the authentication policies in `use`.
pub(super) fn check(root: &Node, workflow: &Workflow, reader: &mut Reader) {
    let calls = workflow.all_tasks().into_iter().filter(|task| matches!(task.kind, TaskKind::Call(_)));
    let arguments = calls.map(|task| pointer_join(&task.pointer, "with"));
    let mut places: Vec<(String, &Node)> = arguments
        .chain(["/use/authentications".to_owned()])
        .filter_map(|pointer| root.at(&pointer).map(|node| (pointer, node)))
        .collect();

    while let Some((pointer, node)) = places.pop() {
        if let Content::Object(members) = &node.content {
            // The tasks of a subscription are checked as tasks.
            let members = members.iter().filter(|member| member.key != "foreach");
            places.extend(members.map(|member| (pointer_join(&pointer, &member.key), &member.value)));
        } else if is_credential(&pointer) && is_constant(node, workflow.evaluate.mode) {
            let message = "everyone who can read the workflow can read this credential; store it with `fleetctl secret \
                           set NAME`, list it in `use.secrets`, and write `${ $secrets.NAME }`";
            reader.note(pointer, node.position, Severity::Warning, message.to_owned());
        }
    }
}

/// Whether the value at `pointer` in a task is a credential.
pub(crate) fn is_credential(pointer: &str) -> bool {
    let pointer = pointer.to_ascii_lowercase();
    CREDENTIALS.iter().any(|end| pointer.ends_with(end))
}

fn is_constant(node: &Node, mode: EvaluateMode) -> bool {
    match &node.content {
        Content::Text(text) if mode == EvaluateMode::Loose && text.starts_with(['.', '$']) => false,
        Content::Text(text) => !text.is_empty() && !text.contains("${"),
        _ => node.to_value().is_number(),
    }
}

//! Reads the workflows in a file with code. One process lists its files, and another one imports them as a robot would. So a
//! file or library that is missing shows now, and not in the first job.

use fleet_code::{FromProcess, Package, Packed, ToProcess, definition};
use fleet_effect_api::Lease;
use fleet_workflow::dsl::call::code::{CodeCall, CodeLanguage};
use fleet_workflow::machine::event::ErrorObject;
use serde_json::Value;

use super::session::unexpected;
use crate::process::{Processes, Written};
use crate::secrets::Mask;

/// What a file with code contains.
#[derive(Debug)]
pub struct CodeDefinitions {
    /// One for each workflow.
    pub definitions: Vec<Value>,
    /// Files or libraries that the author may expect in them, but that are left out.
    pub warnings: Vec<String>,
}

/// The definitions of the workflows in the file at the absolute `path`.
pub(crate) async fn read_definitions(
    processes: &Processes,
    language: CodeLanguage,
    path: &str,
) -> Result<CodeDefinitions, ErrorObject> {
    let sdk = Package::of(language);
    let (packed, warnings) = ask(processes, language, None, &ToProcess::Pack { sdk, path }).await?;
    let (call, unimported) = match packed {
        FromProcess::Packed(Packed { main, files, image, unimported }) => {
            (CodeCall { language, main, files, image, ..CodeCall::default() }, unimported)
        }
        other => return Err(unexpected(other)),
    };
    let load =
        ToProcess::Load { sdk, files: &call.files, main: &call.main, installs: call.image.is_none(), is_walled: false };
    // The output of the import appears in the log of a job.
    let (loaded, _) = ask(processes, language, call.image.as_deref(), &load).await?;
    let workflows = match loaded {
        FromProcess::Loaded { workflows } => workflows,
        other => return Err(unexpected(other)),
    };
    let definitions = workflows.into_iter().map(|described| definition(&call, &unimported, described));
    definitions
        .collect::<Result<_, fleet_code::MissingNamespace>>()
        .map(|definitions| CodeDefinitions { definitions, warnings })
        .map_err(|why| ErrorObject::standard("configuration", 400, "Workflow not valid", why.to_string()))
}

/// The response of a new process to `message`, and the warnings in its log.
async fn ask(
    processes: &Processes,
    language: CodeLanguage,
    image: Option<&str>,
    message: &ToProcess<'_>,
) -> Result<(FromProcess, Vec<String>), ErrorObject> {
    let mut process = processes.start_code(language, image, "local", Lease::unlimited(), None).await?;
    process.send(message).await?;

    let mut warnings = Vec::new();
    let response = loop {
        match process.next(&Mask::default()).await {
            Ok(Written::Message(message)) => match *message {
                FromProcess::Log { text, .. } => {
                    warnings.extend(text.lines().filter_map(|line| line.strip_prefix("warning: ")).map(str::to_owned));
                }
                response => break Ok((response, warnings)),
            },
            Ok(_) => {}
            Err(error) => break Err(error),
        }
    };
    process.kill().await;
    response
}

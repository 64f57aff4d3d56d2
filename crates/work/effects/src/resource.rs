//! Reads files that a workflow refers to. The result of the effect contains only the part that the task needs.
//!
//! A `file` URI can name any file that the job's programs can read. So only development robots, and robots that may run
//! programs, read such files.

use std::collections::BTreeSet;

use fleet_core::limits::RESOURCE_BYTES_MAX;
use fleet_effect_api::Workplace;
use fleet_workflow::dsl::tools::TOOL_WORD;
use fleet_workflow::machine::effect::{Effect, ResourceRequest};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use tokio::task::JoinError;

use crate::files::{self, File, LocalFiles};
use crate::http::HttpClient;
use crate::secrets::Mask;

/// Reads parts of files.
#[derive(Debug)]
pub(crate) struct Resources {
    pub(crate) http: HttpClient,
    pub(crate) local: LocalFiles,
    /// Capabilities that effects may use here.
    pub(crate) allowed: BTreeSet<String>,
    /// Whether files of this machine may be read even if no programs may run.
    pub(crate) nearby_files: bool,
}

impl Resources {
    /// Reads the part of a file that `request` needs, for the effect with this `key` of a job that is pinned to the
    /// version `interpreter`.
    pub(crate) async fn read(
        &self,
        key: &str,
        interpreter: u32,
        workplace: Option<&Workplace>,
        request: &ResourceRequest,
        mask: &Mask,
    ) -> Outcome {
        let uri = request.uri.public().as_str();
        if files::path(request.uri.expose()).is_some()
            && let Err(error) = self.check_files(uri)
        {
            return Outcome::Err(error);
        }
        let authentication = request.authentication.as_ref();
        let file = File { uri: &request.uri, authentication, bytes_max: RESOURCE_BYTES_MAX };
        let file = match file.read(&self.http, &self.local.at(workplace), key, mask).await {
            Ok(file) => file,
            Err(error) => return Outcome::Err(error),
        };
        let (part, uri, allowed) = (request.part.clone(), uri.to_owned(), self.allowed.clone());
        // Parsing a large file would block this runtime.
        let part = tokio::task::spawn_blocking(move || {
            let (part, needs) = part.of(&file, &uri, interpreter)?;
            check_needs(&needs, &uri, &allowed).map(|()| part)
        });
        let failed = |error: JoinError| ErrorObject::standard("runtime", 500, "file not read", error.to_string());
        part.await.map_err(failed).flatten().map_or_else(Outcome::Err, Outcome::Ok)
    }

    /// Whether files of this machine may be read.
    fn check_files(&self, uri: &str) -> Result<(), ErrorObject> {
        let runs_programs = self.allowed.iter().any(|word| word == "shell" || word.starts_with("script:"));
        if !runs_programs && !self.nearby_files {
            let detail = format!(
                "{uri}: this robot may not read its own files: use an `http` address, or set `robot.allow.shell` in \
                 the node's fleetd.yaml and restart it"
            );
            return Err(ErrorObject::standard("configuration", 403, "file not allowed", detail));
        }
        Ok(())
    }
}

/// Rejects a function before its first task if it needs capabilities that effects may not use here. The error names all
/// of them.
fn check_needs(needs: &[String], uri: &str, allowed: &BTreeSet<String>) -> Result<(), ErrorObject> {
    let is_checked = |word: &str| Effect::CAPABILITIES.contains(&word) || word.starts_with(TOOL_WORD);
    let missing = |word: &&String| is_checked(word) && !allowed.contains(*word);
    let missing: Vec<&str> = needs.iter().filter(missing).map(String::as_str).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let detail = format!(
        "{uri} needs {}, which this robot may not use: add a tag of robots that may to `metadata.fleet.tags` of the \
         workflow",
        missing.join(" and ")
    );
    Err(ErrorObject::standard("configuration", 403, "function cannot run here", detail))
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::effect::ResourcePart;

    use super::*;

    async fn read(file: &str, allowed: &[&str]) -> Outcome {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("function.yaml");
        std::fs::write(&path, file).unwrap();
        let allowed = allowed.iter().map(|word| (*word).to_owned()).collect();
        let tls = crate::http::tls::TlsClient::new(b"").unwrap();
        let options = crate::Options::default();
        let http = HttpClient::new(&tls, &options).unwrap();
        let resources = Resources { http, local: LocalFiles::new(&options), allowed, nearby_files: false };
        let uri = reqwest::Url::from_file_path(&path).unwrap().to_string();
        let request = ResourceRequest { uri: uri.into(), authentication: None, part: ResourcePart::Function };
        resources.read("key", 6, None, &request, &Mask::default()).await
    }

    #[tokio::test]
    async fn function_that_needs_more_than_allowed_is_rejected() {
        assert!(check_needs(&["tool:pdf".to_owned()], "f", &["tool:files".to_owned()].into()).is_err());
        let function =
            "do: [{a: {run: {shell: {command: ls}}}}, {b: {call: http, with: {method: get, endpoint: 'http://h'}}}]";
        let Outcome::Err(error) = read(function, &["script:python"]).await else { panic!("it cannot run") };
        assert!(error.type_uri.ends_with("/configuration"));
        assert!(error.detail.unwrap().contains("needs http and shell, which this robot may not use"));
        let Outcome::Ok(definition) = read(function, &["http", "shell"]).await else { panic!("it can run") };
        assert_eq!(definition["do"][0]["a"]["run"]["shell"]["command"], "ls");
    }

    #[tokio::test]
    async fn robot_without_programs_reads_no_local_file() {
        let Outcome::Err(error) = read("set: {a: 1}", &["http"]).await else { panic!("it was read") };
        assert!(error.detail.unwrap().contains("may not read its own files"));
    }
}

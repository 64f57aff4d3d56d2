//! `service deploy` and `service validate FILE`. The leader reads the file itself, so a deployment sends it with the variables
//! and files that it turned out to need here.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use fleet_compose::{Named, Options, Surroundings};
use fleet_core::{Error, ErrorKind};
use fleet_operations::services::{self, Deployment};
use serde::Serialize;

use super::{At, NotEmpty, WaitFlags, waiting};
use crate::error::{Failure, invalid};
use crate::input::read_bounded;
use crate::render::{self, Format};

/// Largest file, bytes.
const FILE_BYTES_MAX: usize = 1 << 20;

/// Flags of `service deploy`.
#[derive(Args, Debug)]
pub(in crate::commands) struct DeployFlags {
    /// Compose file; `-` reads standard input
    #[arg(required_unless_present = "service")]
    file: Option<String>,
    /// Deploy only this service of the file, or give it another --image or --config
    #[arg(long, value_parser = NotEmpty::new())]
    service: Option<String>,
    /// New image of the service; its other settings stay
    #[arg(long, conflicts_with = "file", requires = "service", value_parser = NotEmpty::new())]
    image: Option<String>,
    /// Also deploy the services of this profile; can be repeated
    #[arg(long = "profile", value_name = "NAME")]
    profiles: Vec<String>,
    #[command(flatten)]
    shared: SharedFlags,
}

/// Flags of `service deploy` and `service deploy-all`.
#[derive(Args, Debug)]
pub(in crate::commands) struct SharedFlags {
    /// A deployment-config.json that amends the services
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
    /// Namespace of the services [default: the `name` of the file, else default]
    #[arg(long, value_parser = NotEmpty::new())]
    namespace: Option<String>,
    /// Skip canaries and waits, and replace all replicas at once
    #[arg(long)]
    emergency: bool,
    /// Use the data of services that were deployed from another folder
    #[arg(long)]
    take_over: bool,
    /// Only print the plan
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    wait: WaitFlags,
}

impl DeployFlags {
    pub(super) fn of_manifest(manifest: String, shared: SharedFlags) -> Self {
        Self { file: Some(manifest), service: None, image: None, profiles: Vec::new(), shared }
    }
}

/// Flags of `service validate`.
#[derive(Args, Debug)]
pub(crate) struct ValidateFlags {
    /// Compose files, or the JSON files for configs, manifests and policies
    #[arg(required_unless_present = "services", conflicts_with = "services", value_name = "FILE")]
    files: Vec<String>,
    /// Check the health of this service, or of `all`; can be repeated
    #[arg(long = "service", value_name = "NAME|all", value_parser = NotEmpty::new())]
    pub(super) services: Vec<String>,
    /// Also check the services of this profile; can be repeated
    #[arg(long = "profile", conflicts_with = "services", value_name = "NAME")]
    profiles: Vec<String>,
}

impl ValidateFlags {
    /// Whether it checks files, which needs no fleet.
    pub(in crate::commands) fn is_offline(&self) -> bool {
        self.services.is_empty()
    }
}

/// The text of the file at `path`.
pub(super) fn read(path: &str) -> Result<String, Error> {
    let bytes = read_bounded(path, FILE_BYTES_MAX, "file")?;
    let text = fleet_core::text::decode(&bytes).map_err(|error| invalid(format!("read the file {path}: {error}")))?;
    Ok(text.into_owned())
}

/// The variables of this process and the files beside a Compose file. It remembers those that were used.
#[derive(Default)]
struct Here {
    folder: PathBuf,
    variables: BTreeMap<String, String>,
    files: BTreeMap<String, String>,
    /// The first variable or file that exists, but cannot be read.
    problem: Option<String>,
}

impl Here {
    fn beside(file: &str) -> Self {
        Self { folder: Path::new(file).parent().map(Path::to_owned).unwrap_or_default(), ..Self::default() }
    }
}

impl Surroundings for Here {
    fn variable(&mut self, name: &str) -> Option<String> {
        let Ok(value) = std::env::var_os(name)?.into_string() else {
            self.problem.get_or_insert(format!("the variable {name} is not UTF-8"));
            return None;
        };
        self.variables.insert(name.to_owned(), value.clone());
        Some(value)
    }

    fn file(&mut self, path: &str) -> Result<Option<String>, String> {
        let place = Path::new(".").join(&self.folder).join(path);
        // A virtual environment of Python often has the name of the file with variables.
        if !place.exists() || path == fleet_compose::VARIABLES_FILE && place.is_dir() {
            return Ok(None);
        }
        let text = read(&place.to_string_lossy()).map_err(|error| fleet_core::error::chain(&error));
        self.files.insert(
            path.to_owned(),
            text.clone().inspect_err(|problem| _ = self.problem.get_or_insert(problem.clone()))?,
        );
        text.map(Some)
    }
}

/// The notice about a file that Docker Compose would merge with `file`, if there is one.
fn unread_override(file: &str) -> Option<String> {
    let path = Path::new(file);
    let stem = path.file_stem()?.to_str().filter(|stem| matches!(*stem, "compose" | "docker-compose"))?;
    let candidates = ["yaml", "yml"].map(|extension| path.with_file_name(format!("{stem}.override.{extension}")));
    let found = candidates.into_iter().find(|candidate| candidate.exists())?;
    Some(format!("{} is not read; merge both files with `docker compose config`", found.display()))
}

/// The name of the folder of `file`, which Docker Compose takes for the project. Standard input has none.
fn project_of(file: &str) -> Option<String> {
    let path = Path::new(file).canonicalize().ok().filter(|path| path.is_file())?;
    Some(path.parent()?.file_name()?.to_string_lossy().into_owned())
}

pub(super) async fn deploy(at: At<'_>, flags: DeployFlags) -> Result<(), Failure> {
    let DeployFlags { file: file_name, service, image, profiles, shared } = flags;
    let SharedFlags { config: config_name, namespace, emergency, take_over, dry_run, wait } = shared;
    let (file, config) = (file_name.as_deref().map(read).transpose()?, config_name.as_deref().map(read).transpose()?);
    let mut here = Here::beside(file_name.as_deref().unwrap_or_default());
    if let Some(text) = &file {
        let options = Options { namespace: namespace.clone(), profiles: profiles.clone() };
        // The leader finds the same errors.
        let _checked = Named("", text.as_bytes()).check(&options, &mut here);
    }
    let Here { variables, files, problem: None, .. } = here else {
        return Err(invalid(here.problem.unwrap_or_default()).into());
    };
    let local_notice = file_name.as_deref().and_then(unread_override);
    let deployment = Deployment {
        project: file_name.as_deref().and_then(project_of),
        take_over,
        file,
        file_name,
        service,
        image,
        config,
        config_name,
        variables,
        files,
        namespace,
        profiles,
        emergency,
        dry_run,
    };
    waiting::advise()?;
    let mut plans = at.run(services::DEPLOY, deployment).await?;
    plans.notices.extend(local_notice);
    waiting::follow(at, plans, &WaitFlags { detach: wait.detach || dry_run, ..wait }).await
}

#[derive(Serialize)]
struct Validation {
    files: Vec<FileReport>,
}

#[derive(Default, Serialize)]
struct FileReport {
    file: String,
    valid: bool,
    kind: Option<&'static str>,
    services: Vec<String>,
    errors: Vec<String>,
    notices: Vec<String>,
}

fn check(file: &str, options: &Options) -> FileReport {
    let (report, mut here) = (FileReport { file: file.to_owned(), ..FileReport::default() }, Here::beside(file));
    let text = read(file).map_err(|error| vec![fleet_core::error::chain(&error)]);
    match (text.and_then(|text| Named(file, text.as_bytes()).check(options, &mut here)), here.problem) {
        (Err(errors), _) => FileReport { errors, ..report },
        (Ok(_), Some(problem)) => FileReport { errors: vec![problem], ..report },
        (Ok(((kind, services), mut notices)), None) => {
            notices.extend(unread_override(file));
            FileReport { valid: true, kind: Some(kind), services, notices, ..report }
        }
    }
}

pub(in crate::commands) fn validate(flags: &ValidateFlags, format: Format) -> Result<(), Failure> {
    let options = Options { namespace: None, profiles: flags.profiles.clone() };
    let validation = Validation { files: flags.files.iter().map(|file| check(file, &options)).collect() };
    let lines = |report: &FileReport| {
        let problems = report.errors.iter().map(|error| format!("error: {error}"));
        let notices = report.notices.iter().map(|notice| format!("notice: {notice}"));
        let verdict = report.valid.then(|| format!("{} is valid: {}", report.file, report.services.join(", ")));
        problems.chain(notices).chain(verdict).collect::<Vec<_>>()
    };
    render::data(format, &validation, || validation.files.iter().flat_map(lines).collect::<Vec<_>>().join("\n"))?;
    if validation.files.iter().all(|report| report.valid) {
        Ok(())
    } else {
        Err(Failure::Printed(ErrorKind::InvalidInput))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_that_docker_would_merge_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("compose.yaml");
        std::fs::write(&file, "services: {web: {image: 'nginx:1'}}").unwrap();
        let names_it = || {
            let report = check(file.to_str().unwrap(), &Options { namespace: None, profiles: Vec::new() });
            report.notices.iter().any(|notice| notice.contains("compose.override.yml is not read"))
        };

        assert!(!names_it());
        std::fs::write(folder.path().join("compose.override.yml"), "").unwrap();
        assert!(names_it());
    }
}

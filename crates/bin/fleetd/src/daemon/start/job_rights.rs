//! What keeps jobs away from the node's own files: their sandbox, their user, and the folders that tools refuse without a sandbox.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use fleet_archives::Place;
use fleet_checks::risks::SandboxDoubt;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_effects::{Account, BaseEnvironment, Extent, NamedFolder, ReservedFolders, Sandbox, confinement_gaps};

use crate::config::Settings;

/// The folder in the data directory that has the folders of jobs.
const JOBS_FOLDER: &str = "jobs";
/// The name that a development fleet gives the folder in which it was started.
const START_FOLDER: &str = "project";

/// `settings` with the sandbox of this machine. Without a sandbox or a user for jobs, the robot offers no programs.
///
/// # Errors
/// If a named folder would give jobs the files of the node.
pub fn with_sandbox(mut settings: Settings) -> Result<Settings, Error> {
    let mut own_files = own_files(&settings)?;
    let folders = named_folders(&settings, &own_files)?;
    settings.allow.folders = folders.iter().map(|folder| folder.name.clone()).collect();
    if settings.is_sandbox_off {
        return Ok(settings);
    }

    own_files.extend(output_folders(&settings)?);
    // Every caller of a development fleet has all rights, and its data is often in `/tmp`, where LibreOffice would then not start.
    own_files.retain(|path| !(settings.dev && path.starts_with(std::env::temp_dir())));
    let gaps = match cfg!(windows) && settings.dev {
        true => Err(std::io::Error::other("it would change the access lists of all files in the current folder")),
        false => confinement_gaps(),
    };
    let sandbox = Sandbox::new(gaps.is_ok(), folders, own_files, &BaseEnvironment::of_this_process());
    settings.allow.sandbox = Some(Arc::new(sandbox));

    let runs_programs = settings.allow.shell || !settings.allow.script.is_empty();
    match gaps {
        Ok(gaps) if gaps.is_empty() => {}
        Ok(gaps) => settings.allow.sandbox_doubt = Some(SandboxDoubt::Gaps(gaps.join("; "))),
        Err(_) if !runs_programs => {}
        Err(reason) if settings.dev || settings.robot_user.is_some() => {
            tracing::warn!(%reason, "the programs of jobs run without a sandbox");
        }
        Err(reason) => {
            tracing::warn!(%reason, "this robot runs no commands, scripts or code, because it has no sandbox; set `robot.user` or `robot.sandbox: off`");
            settings.allow.shell = false;
            settings.allow.script.clear();
            settings.allow.sandbox_doubt = Some(SandboxDoubt::Missing(reason.to_string()));
        }
    }
    Ok(settings)
}

/// Refuses a user or a named folder that would not keep jobs away from the node.
pub(crate) fn check(settings: &Settings) -> Result<(), Error> {
    named_folders(settings, &own_files(settings)?).map(drop)
}

/// The files and folders with the keys, secrets and data of the node, without links.
fn own_files(settings: &Settings) -> Result<Vec<PathBuf>, Error> {
    let always = [
        settings.data_dir.clone(),
        settings.secrets_dir.clone(),
        crate::platform::settings_dir(),
        jobs_folder(settings)?,
    ];
    let if_set = [
        settings.config.clone(),
        settings.token_file.clone(),
        settings.http_tls.as_ref().map(|(_, key)| key.clone()),
        settings.tls.client.as_ref().map(|client| client.key.clone()),
        settings.backup.passphrase_file.clone(),
    ];
    let vault = settings.vault.iter().flat_map(|vault| vault.login.files()).map(Path::to_owned);
    always.into_iter().chain(if_set.into_iter().flatten()).chain(vault).map(|path| real_path(&path)).collect()
}

/// The folders with the node's backups and logs, without links. The robot's owner may name exactly these for a workflow.
fn output_folders(settings: &Settings) -> Result<Vec<PathBuf>, Error> {
    let backups = if let Some(Place::Local(folder)) = &settings.backup.to { Some(folder) } else { None };
    backups.into_iter().chain(&settings.log.dir).map(|path| real_path(path)).collect()
}

/// The folders of `robot.folders` without links, and the one in which a development fleet was started.
fn named_folders(settings: &Settings, own_files: &[PathBuf]) -> Result<Vec<NamedFolder>, Error> {
    let outputs = output_folders(settings)?;
    let mut folders = Vec::new();
    for folder in &settings.folders {
        let path = real_path(&folder.path)?;
        let has_own_files =
            own_files.iter().chain(outputs.iter().filter(|output| **output != path)).any(|own| own.starts_with(&path));
        // Every caller of a development fleet has all rights anyway.
        if !settings.dev && (has_own_files || reserved_folders(settings)?.check(&path, Extent::Tree).is_err()) {
            let message = format!("robot.folders.{}: {} has files of the node", folder.name, folder.path.display());
            return Err(Error::new(ErrorKind::InvalidInput, message)
                .with_next_step("Name a folder that is apart from the data directory, the secrets, the settings, the logs and the backups."));
        }
        folders.push(NamedFolder { path, ..folder.clone() });
    }

    if settings.dev {
        folders.push(NamedFolder::for_all(START_FOLDER, real_path(Path::new("."))?));
    }
    Ok(folders)
}

/// The place of the folders of jobs, without links. The user of `robot.user` cannot enter the data directory.
pub(crate) fn jobs_folder(settings: &Settings) -> Result<PathBuf, Error> {
    let data_dir = real_path(&settings.data_dir)?;
    let Some(user) = user(settings)? else { return Ok(data_dir.join(JOBS_FOLDER)) };

    // Several nodes may share that user.
    let node = Digest::of(data_dir.as_os_str().as_encoded_bytes()).to_string();
    let parent = user.home().filter(|home| home.is_dir()).map_or_else(fleet_effects::temporary_folder, Path::to_owned);
    Ok(real_path(&parent)?.join(format!("fleet-jobs-{}", &node[..8])))
}

fn real_path(path: &Path) -> Result<PathBuf, Error> {
    let failed = || Error::new(ErrorKind::Internal, format!("find the absolute path of {}", path.display()));
    fleet_effects::real_path(path).map_err(|source| failed().with_source(source))
}

/// The data directory and the directory with secrets.
pub(crate) fn reserved_folders(settings: &Settings) -> Result<ReservedFolders, Error> {
    let absolute = |folder: &Path| {
        let failed = Error::new(ErrorKind::Internal, format!("find the absolute path of {}", folder.display()));
        std::path::absolute(Path::new(".").join(folder)).map_err(|source| failed.with_source(source))
    };
    Ok(ReservedFolders { data: Some(absolute(&settings.data_dir)?), secrets: Some(absolute(&settings.secrets_dir)?) })
}

/// The user of `robot.user`. A node that cannot use it does not start, because its jobs would run with its own rights.
pub(crate) fn user(settings: &Settings) -> Result<Option<Account>, Error> {
    settings.robot_user.as_deref().map(Account::find).transpose().map_err(|source| {
        Error::new(source.kind(), "use `robot.user`")
            .with_next_step(
                "Set up the user as in docs/operations/job-user.md, or remove `robot.user` from fleetd.yaml.",
            )
            .with_source(source)
    })
}

//! What keeps jobs away from the node's own files: the folders that they may not name, and their user.

use std::path::Path;

use fleet_core::{Error, ErrorKind};
use fleet_effects::{Account, ReservedFolders};

use crate::config::Settings;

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

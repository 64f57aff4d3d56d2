//! Refuses the data directory of another user. The files that a node creates are private, so they would lock that user out.

use std::io;
use std::path::Path;

use fleet_core::{Error, ErrorKind};
use fleet_trust::identity;

use crate::platform;

/// The data directory of the packages, and their file that names its user.
const PACKAGED_DATA_DIR: &str = "/var/lib/fleet";
const PACKAGED_USER_FILE: &str = "/usr/lib/systemd/system/fleetd.service.d/user.conf";
const ROOT: u32 = 0;

/// Fails if `directory` has the node of another user, or is meant for one.
pub(super) fn check(directory: &Path) -> Result<(), Error> {
    let owner_of = |path: &Path| std::fs::metadata(path).map(|found| platform::other_owner(&found));
    let owner = match owner_of(&directory.join(identity::FILE_NAME)) {
        Ok(owner) => owner,
        // A new volume of a container belongs to root, and gives the node its rights through a group.
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            owner_of(directory).unwrap_or_default().filter(|owner| *owner != ROOT)
        }
        Err(_) => owner_of(directory).unwrap_or_default(),
    };
    let Some(owner) = owner else { return Ok(()) };

    let shown = directory.display();
    if directory == Path::new(PACKAGED_DATA_DIR) && Path::new(PACKAGED_USER_FILE).exists() {
        return Err(Error::new(ErrorKind::PermissionDenied, format!("{shown} belongs to the user of fleetd.service"))
            .with_next_step(
                "Run `systemctl enable --now fleetd`. To join a fleet, first write FLEET_SEEDS=… and FLEET_TOKEN=… to \
             /etc/fleet/fleetd.env (mode 600).",
            ));
    }
    let owner = platform::user_name(owner).unwrap_or_else(|| owner.to_string());
    Err(Error::new(ErrorKind::PermissionDenied, format!("the data directory {shown} belongs to the user {owner}"))
        .with_next_step("Run the command as that user, or choose another directory with `--data-dir`."))
}

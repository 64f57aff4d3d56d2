//! Finds the real locations of a replica's storage behind links, bind mounts and network shares. Blocking.

use std::path::{Path, PathBuf};
use std::{fs, io};

use fleet_service_spec::host::Location;
use fleet_service_spec::{Driver, Source, Spec};

/// The locations of the state that a replica with `spec` can write to.
pub(crate) fn find(spec: &Spec) -> io::Result<Vec<Location>> {
    let mut locations = Vec::new();
    for mount in spec.mounts.iter().filter(|mount| !mount.is_read_only && !spec.is_stateless) {
        let location = |path: String, is_remote: bool| Location { source: mount.source.clone(), path, is_remote };

        if let Source::Volume(name) = &mount.source {
            locations.extend(spec.drivers.get(name).and_then(share_of).map(|share| location(share, true)));
        } else if let Some(folder) = mount.data_folder() {
            let real = fs::canonicalize(folder)?;
            locations.push(location(real.display().to_string(), false));

            let table = fs::read("/proc/self/mountinfo")?;
            if let Some((path, is_remote)) = in_file_system(&String::from_utf8_lossy(&table), &real) {
                locations.push(location(path.display().to_string(), is_remote));
            }
        }
    }
    Ok(locations)
}

/// Whether `device` has the form `server:/export` or `//server/share`.
fn is_share(device: &str) -> bool {
    device.starts_with("//") || (!device.starts_with('/') && device.contains(':'))
}

/// The network share that `driver` mounts.
fn share_of(driver: &Driver) -> Option<String> {
    let device = driver.options.get("device").filter(|device| is_share(device))?;
    if !device.starts_with(':') {
        return Some(device.clone());
    }
    let server = driver.options.get("o")?.split(',').find_map(|flag| flag.trim().strip_prefix("addr="))?;
    Some(format!("{server}{device}"))
}

/// The path of `real` from its device or share in the mount `table`, and whether that is a share.
fn in_file_system(table: &str, real: &Path) -> Option<(PathBuf, bool)> {
    let candidates = table.lines().filter_map(|line| {
        let (mount, system) = line.split_once(" - ")?;
        let mut fields = mount.split(' ').map(unescape);
        let device_number = fields.nth(2)?;
        let root = fields.next()?;
        let mount_point = fields.next()?;
        let below = real.strip_prefix(&mount_point).ok()?;

        let device = unescape(system.split(' ').nth(1)?);
        let is_remote = is_share(&device);
        let start = if is_remote { device } else { device_number };
        Some((mount_point.len(), PathBuf::from(format!("{start}{root}")).join(below), is_remote))
    });
    // Of several mounts at one point, the last one hides the others.
    candidates.max_by_key(|(length, ..)| *length).map(|(_, path, is_remote)| (path, is_remote))
}

fn unescape(field: &str) -> String {
    field.replace(r"\040", " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bind_mounts_and_shares_are_resolved() {
        let table = r"1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 8:1 /srv/db /my\040data rw shared:1 - ext4 /dev/sda1 rw
3 1 0:40 / /mnt rw - autofs systemd-1 rw
4 3 0:41 / /mnt rw - nfs4 nas:/export rw";

        for (real, path, is_remote) in
            [("/srv/db", "8:1/srv/db", false), ("/my data", "8:1/srv/db", false), ("/mnt/db", "nas:/export/db", true)]
        {
            assert_eq!(in_file_system(table, Path::new(real)), Some((PathBuf::from(path), is_remote)));
        }

        let options =
            [("device", ":/export"), ("o", "rw,addr=nas")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        let driver = Driver { name: "local".to_owned(), options: options.into() };
        assert_eq!(share_of(&driver).as_deref(), Some("nas:/export"));
    }
}

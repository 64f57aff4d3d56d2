//! The folder of one replica, with its configs, its secrets and links to its volumes.
//!
//! A process runs in it, and finds each file at its target. A container gets each file mounted. The values of secrets are in a
//! folder in memory, so no disk has them.

use std::path::{Path, PathBuf};
use std::{fs, io};

use fleet_effects::{Access, Extent, Walls};
use fleet_service_spec::host::Order;
use fleet_service_spec::{ReplicaId, Source};

use crate::context::Context;
use crate::platform;

/// The link in a folder that leads to its secrets.
const SECRETS_LINK: &str = ".fleet-secrets";
const SECRETS_PREFIX: &str = "fleet-secrets-";
/// The file that a container has as `/etc/hosts`.
const HOSTS_FILE: &str = "hosts";

/// The path of the folder of `replica`.
pub(crate) fn path(context: &Context, replica: ReplicaId) -> PathBuf {
    context.files().join("replicas").join(replica.0.to_string())
}

/// The folder that is the volume `name` of the process of `order`.
pub(crate) fn volume(context: &Context, order: &Order, name: &str) -> PathBuf {
    context.files().join("volumes").join(order.service.namespace()).join(name)
}

/// Creates the folder anew. Returns its files, each with its target.
pub(crate) fn create(context: &Context, replica: ReplicaId, order: &Order) -> io::Result<Vec<(PathBuf, String)>> {
    let (folder, spec) = (path(context, replica), &order.spec);
    for mount in &spec.mounts {
        let Source::Path(source) = &mount.source else { continue };
        let named = |error: io::Error| mount_error(source, &error);
        // An engine would create a missing folder, and the replica would start without its data.
        context
            .supervisor
            .check_folder(Path::new(source))
            .and_then(|()| fs::symlink_metadata(source))
            .map_err(named)?;
        // These have the secrets and volumes of other replicas.
        let real = fs::canonicalize(source).map_err(named)?;
        let has_secrets = |folder: PathBuf| {
            real.to_string_lossy().starts_with(&format!("{}/{SECRETS_PREFIX}", folder.display()))
                || folder.starts_with(&real)
        };
        if platform::folders_in_memory().any(has_secrets)
            || real.starts_with(context.files())
            || context.files().starts_with(&real)
        {
            return Err(named(io::Error::other("it has files of other replicas")));
        }
        if let Some(walls) = named_walls(context, order) {
            let access = if mount.is_read_only { Access::Read } else { Access::Write };
            walls
                .for_containers()
                .check(Path::new(source), Extent::Tree, access)
                .map_err(|_| named(not_named(order, access)))?;
        }
    }
    context.supervisor.as_user(|| {
        delete(&folder)?;
        fleet_os::private::create_dir(&folder)?;
        let mut files = Vec::new();
        for (number, file) in spec.files.iter().enumerate() {
            let path = folder.join(format!(".fleet-config-{number}"));
            platform::write_readable(&path, &file.content, file.is_program)?;
            files.push((path, file.target.clone()));
        }
        if spec.secrets.iter().any(|secret| !secret.is_variable) {
            let secrets = create_secrets_folder()?;
            let private = secrets.path().join("values");
            fleet_os::private::create_dir(&private)?;
            platform::symlink(secrets.keep(), folder.join(SECRETS_LINK))?;
            for secret in spec.secrets.iter().filter(|secret| !secret.is_variable) {
                let value = order.secrets.0.get(&secret.name).ok_or_else(|| io::Error::other("a secret is missing"))?;
                platform::write_readable(&private.join(&secret.name), &secret_file_text(value), false)?;
                files.push((private.join(&secret.name), secret.target.clone()));
            }
        }
        if spec.container().is_none() {
            link(context, &folder, order, &files)?;
        }
        Ok(files)
    })
}

/// The named folders for the service of `order`, if the node has a sandbox. Any team may have deployed a service, so it gets only
/// those that list its namespace.
fn named_walls(context: &Context, order: &Order) -> Option<Walls> {
    context.settings.sandbox.as_ref().map(|sandbox| sandbox.walls_of(order.service.namespace(), false))
}

/// What the process of `replica` may reach: its folder, its secrets, its volumes and the named folders.
pub(crate) fn walls(context: &Context, replica: ReplicaId, order: &Order) -> Option<Walls> {
    let mut walls = named_walls(context, order)?;
    let volumes = order.spec.mounts.iter().filter_map(|mount| match &mount.source {
        Source::Volume(name) => Some(volume(context, order, name)),
        Source::Path(_) | Source::Temporary => None,
    });
    walls.write.extend(volumes.chain([path(context, replica)]));
    walls.read.extend(context.supervisor.as_user(|| Ok(secrets_of(&path(context, replica)))).ok().flatten());
    Some(walls)
}

fn not_named(order: &Order, access: Access) -> io::Error {
    let write = if access == Access::Write { "`write: true` and " } else { "" };
    let namespace = order.service.namespace();
    io::Error::other(format!(
        "name it in `robot.folders` of the node's fleetd.yaml, with {write}`namespaces: [{namespace}]`"
    ))
}

/// The `error` about the mount of `source`, with a remedy if the operating system has denied the access.
fn mount_error(source: &str, error: &io::Error) -> io::Error {
    let is_denied = error.kind() == io::ErrorKind::PermissionDenied && error.raw_os_error().is_some();
    let remedy = if is_denied {
        "; copy it with `cp -a` to a folder that the node's user can reach, and mount that"
    } else {
        ""
    };
    io::Error::other(format!("cannot use {source}: {error}{remedy}"))
}

/// Puts the `files` and the volumes of a process at their targets.
fn link(context: &Context, folder: &Path, order: &Order, files: &[(PathBuf, String)]) -> io::Result<()> {
    let mut links = files.to_vec();
    for mount in &order.spec.mounts {
        let source = match &mount.source {
            Source::Path(path) => PathBuf::from(path),
            Source::Volume(name) => volume(context, order, name),
            Source::Temporary => continue,
        };
        if matches!(mount.source, Source::Volume(_)) {
            fleet_os::private::create_dir(&source)?;
        }
        links.push((source, mount.target.clone()));
    }
    for (source, target) in links {
        let link = folder.join(target);
        link.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| platform::symlink(source, link))?;
    }
    Ok(())
}

/// Writes the hosts file of a container, and returns its path. It keeps the file, so a running container sees the change.
pub(crate) fn write_hosts(context: &Context, replica: ReplicaId, text: &str) -> io::Result<PathBuf> {
    let file = path(context, replica).join(HOSTS_FILE);
    context.supervisor.as_user(|| platform::overwrite_lines(&file, text)).map(|()| file)
}

/// Deletes the folder of `replica`, or with `None` those of all replicas.
pub(crate) fn remove(context: &Context, replica: Option<ReplicaId>) -> io::Result<()> {
    context.supervisor.as_user(|| match replica {
        Some(replica) => delete(&path(context, replica)),
        None => fs::read_dir(context.files().join("replicas"))
            .into_iter()
            .flatten()
            .try_for_each(|entry| delete(&entry?.path())),
    })
}

/// The folder with the secrets of the replica that has `folder`.
fn secrets_of(folder: &Path) -> Option<PathBuf> {
    let is_own = |path: &PathBuf| {
        path.parent().is_some_and(|parent| platform::folders_in_memory().any(|folder| folder == parent))
            && path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(SECRETS_PREFIX))
    };
    fs::read_link(folder.join(SECRETS_LINK)).ok().filter(is_own)
}

/// A new folder for the secrets of a replica, in the first place in memory where its user can create one.
fn create_secrets_folder() -> io::Result<tempfile::TempDir> {
    let create = |parent: PathBuf| tempfile::Builder::new().prefix(SECRETS_PREFIX).tempdir_in(parent);
    platform::folders_in_memory()
        .map(create)
        .find(Result::is_ok)
        .unwrap_or_else(|| create(platform::SHARED_MEMORY.into()))
}

fn delete(folder: &Path) -> io::Result<()> {
    let secrets = secrets_of(folder);
    secrets.iter().map(PathBuf::as_path).chain([folder]).try_for_each(|folder| match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    })
}

/// The text of the file for a secret. Values lose their final line break on input, but OpenSSH cannot load a key without it.
fn secret_file_text(value: &str) -> String {
    let end = if value.ends_with("\n-----END OPENSSH PRIVATE KEY-----") { "\n" } else { "" };
    format!("{value}{end}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_folder_that_the_system_denies_has_a_remedy() {
        let has_remedy = |error: io::Error| mount_error("/data", &error).to_string().contains("cp -a");
        let mut of_system = (1..20).map(io::Error::from_raw_os_error);

        assert!(has_remedy(of_system.find(|error| error.kind() == io::ErrorKind::PermissionDenied).unwrap()));
        assert!(!has_remedy(io::Error::new(io::ErrorKind::PermissionDenied, "it is reserved")));
    }

    #[test]
    fn only_a_key_of_openssh_gets_its_final_line_break_back() {
        let key = "AAAA\n-----END OPENSSH PRIVATE KEY-----\n";

        assert_eq!(secret_file_text(key.trim_end()), key);
        for unchanged in [key, "password", "two\nlines"] {
            assert_eq!(secret_file_text(unchanged), unchanged);
        }
    }
}

//! Reads volumes, configs and secrets: their declarations at the top of a file, and their use by a service.

use std::collections::BTreeMap;
use std::path::Path;

use fleet_service_spec::{File, Mount, Program, SecretUse, Source, Spec, check_name};

use crate::reader::{Field, Map, Reader};
use crate::volumes::{self, Kind, Volume};
use crate::{folders, words};

/// Most bytes of the configs of one service. A version must fit into one document.
const CONFIG_BYTES_MAX: usize = 64 << 10;

/// More mounts do not fit into a version.
const MOUNTS_MAX: usize = 1_500;

/// The starts of the paths at which cron, logrotate and sudo accept only files of certain owners.
const OWNER_CHECKED_PATHS: [&str; 5] =
    ["/etc/cron.d/", "/etc/crontab", "/var/spool/cron/", "/etc/logrotate.", "/etc/sudoers"];

/// The declarations of a file, by the names that its services use.
pub(crate) struct Declarations {
    volumes: BTreeMap<String, Volume>,
    configs: BTreeMap<String, Content>,
    secrets: BTreeMap<String, Content>,
}

/// What the file of a config or a secret has.
enum Content {
    Text(String),
    /// The value of the stored secret with this name.
    Stored(String),
}

impl Declarations {
    pub(crate) fn read(reader: &mut Reader<'_>, top: &mut Map<'_>) -> Self {
        Self {
            volumes: each(reader, top, "volumes", volumes::read),
            configs: each(reader, top, "configs", config),
            secrets: each(reader, top, "secrets", secret),
        }
    }
}

/// Reads each declaration in the section `key`.
fn each<T>(
    reader: &mut Reader<'_>,
    top: &mut Map<'_>,
    key: &'static str,
    read: fn(&mut Reader<'_>, &str, &Field<'_>, &mut Map<'_>) -> T,
) -> BTreeMap<String, T> {
    let entries = top.take(key).map(|field| reader.entries(&field)).unwrap_or_default();
    let one = |(name, field): (String, Field<'_>)| {
        let mut map = reader.map(&field);
        let value = read(reader, &name, &field, &mut map);
        reader.notice_of(&mut map, "labels", "they are not applied");
        reader.finish(map);
        (name, value)
    };
    entries.into_iter().map(one).collect()
}

/// The `name` in a declaration, or its key.
pub(crate) fn own_name(reader: &mut Reader<'_>, key: &str, field: &Field<'_>, map: &mut Map<'_>) -> String {
    let name = reader.get(map, "name", words::text).unwrap_or_else(|| key.to_owned());
    check_name(&name).unwrap_or_else(|problem| reader.error(field, problem));
    name
}

fn config(reader: &mut Reader<'_>, key: &str, field: &Field<'_>, map: &mut Map<'_>) -> Content {
    if reader.get(map, "external", words::boolean) != Some(true) {
        return Content::Text(config_text(reader, field, map));
    }

    let name = own_name(reader, key, field, map);
    reader.notice(field, format!("an external config is the stored secret from `fleetctl secret set {name}`"));
    Content::Stored(name)
}

fn config_text(reader: &mut Reader<'_>, field: &Field<'_>, map: &mut Map<'_>) -> String {
    // A version has the content, so the name that makes Swarm notice a change has no use.
    map.skip("name");
    if let Some(file) = map.take("file") {
        return reader.text(&file).and_then(|path| reader.file(&file, &path, true)).unwrap_or_default();
    }
    let variable = reader.get(map, "environment", words::text).and_then(|name| reader.variable(&name));
    variable.or_else(|| reader.get(map, "content", |text| Ok(text.to_owned()))).unwrap_or_else(|| {
        reader.error(field, "a config needs `file`, `content`, or `environment` with a variable that is set");
        String::new()
    })
}

fn secret(reader: &mut Reader<'_>, key: &str, field: &Field<'_>, map: &mut Map<'_>) -> Content {
    let name = own_name(reader, key, field, map);
    map.skip("environment");
    if let Some(file) = map.take("file") {
        let path = reader.quietly(|reader| reader.text(&file)).unwrap_or_default();
        let place = folders::normal(&reader.place(&file, &path));
        reader.folders.secret_files.insert(place);
    }
    if reader.get(map, "external", words::boolean) != Some(true) {
        reader
            .notice(field, format!("its value is not sent: it is the stored secret from `fleetctl secret set {name}`"));
    }
    Content::Stored(name)
}

/// Checks a path that an engine receives, in which a colon would begin an option.
pub(crate) fn absolute(path: &str) -> Result<String, String> {
    match path {
        _ if path.contains(':') => Err(format!("the path `{path}` has a colon")),
        _ if path.starts_with('/') => Ok(path.to_owned()),
        _ => Err(format!("`{path}` must be an absolute path, because the node does not have the folder of this file")),
    }
}

/// Checks the place of a file or volume in a replica.
fn target(path: &str, spec: &Spec) -> Result<String, String> {
    let path = match spec.container() {
        Some(_) if path.starts_with('/') => absolute(path)?,
        Some(_) => return Err(format!("the target `{path}` must be an absolute path")),
        None => path.trim_start_matches("./").trim_end_matches('/').to_owned(),
    };
    if spec.container().is_none()
        && path.split('/').any(|part| matches!(part, "" | "." | "..") || part.starts_with(".fleet-"))
    {
        return Err(format!(
            "a process has no mounts, so the target `{path}` must be a path below its folder, such as `data`"
        ));
    }
    let files = spec.files.iter().map(|file| &file.target).chain(spec.secrets.iter().map(|secret| &secret.target));
    let is_below = |one: &str, other: &str| {
        spec.container().is_none() && one.strip_prefix(other).is_some_and(|rest| rest.starts_with('/'))
    };
    let overlaps = |other: &String| *other == path || is_below(other, &path) || is_below(&path, other);
    match files.chain(spec.mounts.iter().map(|mount| &mount.target)).any(overlaps) {
        true => Err(format!("the target `{path}` is used twice")),
        false => Ok(path),
    }
}

/// Reads the volumes, configs and secrets of a service.
pub(crate) fn read(reader: &mut Reader<'_>, map: &mut Map<'_>, declarations: &Declarations, spec: &mut Spec) {
    let mut mounts: Vec<(MountParts, Field<'_>)> = Vec::new();
    for item in reader.items(map, "volumes") {
        let parts = if item.is_map() { long_mount(reader, &item, spec) } else { reader.parse(&item, short_mount) };
        let Some(parts) = parts else { continue };
        mounts.retain(|(known, _)| known.target.trim_end_matches('/') != parts.target.trim_end_matches('/'));
        if mounts.len() >= MOUNTS_MAX {
            return reader.error(&item, format!("a service has at most {MOUNTS_MAX} volumes"));
        }
        mounts.push((parts, item));
    }
    let targets: Vec<String> = mounts.iter().map(|(parts, _)| parts.target.clone()).collect();
    for (parts, item) in mounts {
        add_mount(reader, &item, parts, (declarations, &targets), spec)
            .unwrap_or_else(|problem| reader.error(&item, problem));
    }

    let [of_configs, of_secrets] = if spec.container().is_some() { ["/", "/run/secrets/"] } else { ["", "secrets/"] };
    for (key, declared, folder) in
        [("configs", &declarations.configs, of_configs), ("secrets", &declarations.secrets, of_secrets)]
    {
        for item in reader.items(map, key) {
            match file_use(reader, &item, declared, folder, spec) {
                Some((Content::Text(text), target, is_program)) => {
                    spec.files.push(File { target, content: reader.counted(text.clone()), is_program });
                    check_size(spec).unwrap_or_else(|problem| reader.error(&item, problem));
                }
                Some((Content::Stored(name), target, is_program)) => {
                    if is_program {
                        reader.notice(&item, "its file cannot be executed, because it has a stored secret");
                    }
                    spec.secrets.push(SecretUse { name: reader.counted(name.clone()), target, is_variable: false });
                }
                None => {}
            }
        }
    }
}

fn check_size(spec: &Spec) -> Result<(), String> {
    match spec.files.iter().map(|file| file.content.len()).sum::<usize>() > CONFIG_BYTES_MAX {
        true => Err(format!("the configs of a service have at most {CONFIG_BYTES_MAX} bytes")),
        false => Ok(()),
    }
}

/// Removes what an earlier item, perhaps of another file, has put at `target`.
fn vacate(spec: &mut Spec, target: &str) {
    let is_other = |own: &str| own.trim_end_matches('/') != target.trim_end_matches('/');
    spec.mounts.retain(|mount| is_other(&mount.target));
    spec.files.retain(|file| is_other(&file.target));
    spec.secrets.retain(|secret| is_other(&secret.target));
}

/// The notices about storage that several of the `replicas` of `spec` write at once, or whose data ends with a replica.
pub(crate) fn notices(spec: &Spec, replicas: Option<u32>) -> Vec<String> {
    let notice = |mount: &Mount| {
        let target = &mount.target;
        let is_data = match mount.source {
            Source::Temporary if spec.passes_on_anonymous_volumes() || spec.is_stateless => return None,
            Source::Temporary => {
                return Some(format!(
                    "an update loses the data in {target}, because two versions run at once; give the volume a name"
                ));
            }
            Source::Volume(_) => !mount.is_read_only,
            Source::Path(_) => spec.data_folders().any(|folder| folder == mount),
        };
        match () {
            () if is_data && !spec.stops_first() => {
                Some(format!("during an update, two versions write to {target} at the same time"))
            }
            () if is_data && replicas > Some(1) => {
                Some(format!("its replicas on one node write to {target} at the same time"))
            }
            () => None,
        }
    };
    spec.mounts.iter().filter_map(notice).collect()
}

/// The notices about files of `spec` whose programs check their owner. A host cannot give a file to another user.
pub(crate) fn owner_notices(spec: &Spec) -> Vec<String> {
    let targets = spec.files.iter().map(|file| &file.target).chain(spec.secrets.iter().map(|secret| &secret.target));
    targets
        .filter(|target| OWNER_CHECKED_PATHS.iter().any(|start| target.starts_with(*start)))
        .map(|target| {
            format!(
                "{target} belongs to the node's user for services, and may be ignored unless that is root; \
                 mount it elsewhere, and let the command copy it there"
            )
        })
        .collect()
}

/// A mount as it is written.
#[derive(Default)]
struct MountParts {
    source: Option<String>,
    target: String,
    is_read_only: bool,
    label: Option<char>,
}

fn short_mount(text: &str) -> Result<MountParts, String> {
    let (source, target, modes) = match text.split(':').collect::<Vec<_>>()[..] {
        [target] => (None, target, ""),
        [source, target] => (Some(source), target, ""),
        [source, target, modes] => (Some(source), target, modes),
        _ => return Err("expected SOURCE:TARGET, or SOURCE:TARGET:ro".to_owned()),
    };

    let mut parts =
        MountParts { source: source.map(str::to_owned), target: target.to_owned(), ..MountParts::default() };
    for mode in modes.split(',') {
        match mode {
            "ro" => parts.is_read_only = true,
            "z" | "Z" => parts.label = mode.chars().next(),
            // The last three only tune Docker Desktop.
            "" | "rw" | "cached" | "delegated" | "consistent" => {}
            _ => return Err(format!("Fleet does not support the mode `{mode}`")),
        }
    }
    Ok(parts)
}

/// Reads the long form. A `tmpfs` is no mount, but an option of the container in `spec`.
fn long_mount(reader: &mut Reader<'_>, item: &Field<'_>, spec: &mut Spec) -> Option<MountParts> {
    let mut map = reader.map(item);
    let is_memory = reader.get(&mut map, "type", words::one_of(&[("volume", false), ("bind", false), ("tmpfs", true)]));
    let source = reader.get(&mut map, "source", words::text);
    let target = reader.get(&mut map, "target", words::text).unwrap_or_default();
    let is_read_only = reader.get(&mut map, "read_only", words::boolean).unwrap_or(false);
    map.skip("consistency");
    let label = reader.section(&mut map, "bind", |reader, bind| {
        reader.notice_of(bind, "create_host_path", "it is not applied: an absolute path must exist on the node");
        reader.get(bind, "selinux", words::one_of(&[("z", 'z'), ("Z", 'Z')]))
    });
    let size = reader.section(&mut map, "tmpfs", |reader, own| reader.get(own, "size", words::memory)).flatten();
    reader.finish(map);

    match (&mut spec.program, absolute(&target)) {
        _ if is_memory != Some(true) => {
            return Some(MountParts { source, target, is_read_only, label: label.flatten() });
        }
        (Program::Container(container), Ok(target)) => {
            let size = size.map(|bytes| format!(":size={bytes}")).unwrap_or_default();
            container.options.push(format!("--tmpfs={target}{size}"));
        }
        _ => reader.error(item, "a `tmpfs` needs a container, and an absolute path as its target"),
    }
    None
}

/// Adds the mount that `item` has as `parts`. `targets` are those of all mounts of its service.
fn add_mount(
    reader: &mut Reader<'_>,
    item: &Field<'_>,
    parts: MountParts,
    (declarations, targets): (&Declarations, &[String]),
    spec: &mut Spec,
) -> Result<(), String> {
    let MountParts { source, target: path, is_read_only, label } = parts;
    let target = target(&path, spec)?;

    let (source, volume) = match source {
        None => (Source::Temporary, None),
        Some(path) if path.starts_with('.') && spec.container().is_some() => {
            let Some(standin) = folders::standin(reader, item, &path, &target, is_read_only) else { return Ok(()) };
            let deeper = targets.iter().map(Path::new).filter(|other| !Path::new(&target).starts_with(other));
            for file in standin
                .files
                .into_iter()
                .filter(|file| !deeper.clone().any(|other| Path::new(&file.target).starts_with(other)))
            {
                spec.files.push(File { target: absolute(&file.target)?, ..file });
            }
            check_size(spec)?;
            let Some(volume) = standin.volume else { return Ok(()) };
            (volume, None)
        }
        Some(path) if path.starts_with(['/', '.', '~']) => (Source::Path(absolute(&path)?), None),
        Some(name) => {
            let declared = declarations
                .volumes
                .get(&name)
                .ok_or_else(|| format!("`volumes` at the top of the file lacks `{name}`"))?;
            if let Kind::Driven(driver) = &declared.kind {
                spec.container().ok_or("only the volume of a container can have a driver")?;
                reader.count(driver.options.iter().map(|(key, value)| key.len() + value.len()).sum());
                spec.drivers.extend((!reader.is_full()).then(|| (declared.name.clone(), driver.clone())));
            }
            declared.source()
        }
    };
    if spec.container().is_none() && (is_read_only || source == Source::Temporary) {
        return Err("the volume of a process needs a source, and cannot be read-only".to_owned());
    }
    spec.mounts.push(Mount { source, target, is_read_only, volume, label });
    Ok(())
}

/// The value of a config or secret among the `declared` ones, its target, and whether it is executable.
fn file_use<'a>(
    reader: &mut Reader<'_>,
    item: &Field<'_>,
    declared: &'a BTreeMap<String, Content>,
    folder: &str,
    spec: &mut Spec,
) -> Option<(&'a Content, String, bool)> {
    let (mut path, mut is_program) = (None, false);
    let name = if item.is_map() {
        let mut map = reader.map(item);
        let name = reader.get(&mut map, "source", words::text);
        path = reader.get(&mut map, "target", words::text);
        if let Some(field) = map.take("mode") {
            let octal = |text: &str| {
                u32::from_str_radix(text.trim_start_matches("0o"), 8)
                    .map_err(|_| "expected a mode such as 0444".to_owned())
            };
            let mode = reader.parse(&field, octal).unwrap_or_default();
            is_program = mode & 0o111 != 0;
            if mode & 0o004 == 0 {
                reader.notice(&field, "it is not applied: every user of the replica can read the file");
            }
        }
        for key in ["uid", "gid"] {
            reader.notice_of(&mut map, key, "it is not applied: every user of the replica can read the file");
        }
        reader.finish(map);
        name.unwrap_or_default()
    } else {
        reader.text(item)?
    };
    let path = path.unwrap_or_else(|| name.clone());
    let is_whole = path.starts_with('/') || spec.container().is_none() && path != name;
    let found = declared.get(&name).filter(|_| !reader.is_full());
    let found = found.ok_or_else(|| format!("the top of the file does not declare `{name}`"));
    let found = found.and_then(|value| {
        let path = if is_whole { path } else { format!("{folder}{path}") };
        if spec.mounts.iter().all(|mount| mount.target != path) {
            vacate(spec, &path);
        }
        Ok((value, target(&path, spec)?, is_program))
    });
    found.map_err(|problem| reader.error(item, problem)).ok()
}

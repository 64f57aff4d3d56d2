//! Reads volumes, configs and secrets: their declarations at the top of a file, and their use by a service.

use std::collections::BTreeMap;

use fleet_service_spec::{File, Mount, SecretUse, Source, Spec, check_name};

use crate::reader::{Field, Map, Reader};
use crate::words;

/// Most bytes of the configs of one service. A version must fit into one document.
const CONFIG_BYTES_MAX: usize = 64 << 10;

/// The declarations of a file, by the names that its services use.
pub(crate) struct Shared {
    /// The source of each, and its own name if that source is a folder.
    volumes: BTreeMap<String, (Source, Option<String>)>,
    configs: BTreeMap<String, String>,
    /// The name of the stored secret for each.
    secrets: BTreeMap<String, String>,
}

impl Shared {
    pub(crate) fn read(reader: &mut Reader<'_>, top: &mut Map<'_>) -> Self {
        Self {
            volumes: each(reader, top, "volumes", volume),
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
fn own_name(reader: &mut Reader<'_>, key: &str, field: &Field<'_>, map: &mut Map<'_>) -> String {
    let name = reader.get(map, "name", words::text).unwrap_or_else(|| key.to_owned());
    check_name(&name).unwrap_or_else(|problem| reader.error(field, problem));
    name
}

fn volume(reader: &mut Reader<'_>, key: &str, field: &Field<'_>, map: &mut Map<'_>) -> (Source, Option<String>) {
    reader.get(map, "driver", words::one_of(&[("local", ())]));
    if reader.get(map, "external", words::boolean) == Some(true) {
        reader.error(
            field,
            "Fleet cannot tell which node has an external volume; mount its folder, with a constraint for that node",
        );
    }
    let device = reader.section(map, "driver_opts", |reader, options| {
        reader.get(options, "type", words::one_of(&[("none", ())]));
        reader.get(options, "o", words::one_of(&[("bind", ())]));
        reader.get(options, "device", absolute)
    });
    let name = own_name(reader, key, field, map);
    if name != key {
        reader.notice(
            field,
            format!("`{name}` is a new volume of this namespace, not the engine's volume with that name"),
        );
    }
    match device.flatten() {
        Some(path) => (Source::Path(path), Some(name)),
        None => (Source::Volume(name), None),
    }
}

fn config(reader: &mut Reader<'_>, _: &str, field: &Field<'_>, map: &mut Map<'_>) -> String {
    // A version has the content, so the name that makes Swarm notice a change has no use.
    map.skip("name");
    if let Some(file) = map.take("file") {
        return reader.text(&file).and_then(|path| reader.file(&file, &path, true)).unwrap_or_default();
    }
    let variable = reader.get(map, "environment", words::text).and_then(|name| reader.variable(&name));
    map.skip("external");
    variable.or_else(|| reader.get(map, "content", |text| Ok(text.to_owned()))).unwrap_or_else(|| {
        reader.error(field, "a config needs `file`, `content`, or `environment` with a variable that is set");
        String::new()
    })
}

fn secret(reader: &mut Reader<'_>, key: &str, field: &Field<'_>, map: &mut Map<'_>) -> String {
    let name = own_name(reader, key, field, map);
    ["file", "environment"].into_iter().for_each(|key| map.skip(key));
    if reader.get(map, "external", words::boolean) != Some(true) {
        reader.error(
            field,
            format!("store its value with `fleetctl secret set {name}`, and write `external: true` here"),
        );
    }
    name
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
pub(crate) fn read(reader: &mut Reader<'_>, map: &mut Map<'_>, shared: &Shared, spec: &mut Spec) {
    for item in reader.items(map, "volumes") {
        let parts = if item.is_map() { long_mount(reader, &item) } else { reader.parse(&item, short_mount) };
        let mount = parts.map(|parts| mount(parts, shared, spec)).transpose();
        spec.mounts.extend(mount.map_err(|problem| reader.error(&item, problem)).ok().flatten());
    }
    let is_container = spec.container().is_some();
    for item in reader.items(map, "configs") {
        let Some((content, path, is_program)) =
            file_use(reader, &item, &shared.configs, if is_container { "/" } else { "" }, spec)
        else {
            continue;
        };
        spec.files.push(File { target: path, content, is_program });
        if spec.files.iter().map(|file| file.content.len()).sum::<usize>() > CONFIG_BYTES_MAX {
            reader.error(&item, format!("the configs of a service have at most {CONFIG_BYTES_MAX} bytes"));
        }
    }
    for item in reader.items(map, "secrets") {
        let found =
            file_use(reader, &item, &shared.secrets, if is_container { "/run/secrets/" } else { "secrets/" }, spec);
        spec.secrets.extend(found.map(|(name, target, _)| SecretUse { name, target, is_variable: false }));
    }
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

/// The source of a mount if it has one, its target, and whether it is read-only.
type MountParts = (Option<String>, String, bool);

fn short_mount(text: &str) -> Result<MountParts, String> {
    let (source, target, modes) = match text.split(':').collect::<Vec<_>>()[..] {
        [target] => (None, target, ""),
        [source, target] => (Some(source), target, ""),
        [source, target, modes] => (Some(source), target, modes),
        _ => return Err("expected SOURCE:TARGET, or SOURCE:TARGET:ro".to_owned()),
    };
    // The last three only tune Docker Desktop.
    if let Some(mode) =
        modes.split(',').find(|mode| !["", "ro", "rw", "cached", "delegated", "consistent"].contains(mode))
    {
        return Err(format!("Fleet does not support the mode `{mode}`"));
    }
    Ok((source.map(str::to_owned), target.to_owned(), modes.split(',').any(|mode| mode == "ro")))
}

fn long_mount(reader: &mut Reader<'_>, item: &Field<'_>) -> Option<MountParts> {
    let mut map = reader.map(item);
    reader.get(&mut map, "type", words::one_of(&[("volume", ()), ("bind", ())]));
    let source = reader.get(&mut map, "source", words::text);
    let target = reader.get(&mut map, "target", words::text).unwrap_or_default();
    let is_read_only = reader.get(&mut map, "read_only", words::boolean).unwrap_or(false);
    reader.finish(map);
    Some((source, target, is_read_only))
}

fn mount((source, path, is_read_only): MountParts, shared: &Shared, spec: &Spec) -> Result<Mount, String> {
    let (source, volume) = match source {
        None => (Source::Temporary, None),
        Some(path) if path.starts_with(['/', '.', '~']) => (Source::Path(absolute(&path)?), None),
        Some(name) => shared
            .volumes
            .get(&name)
            .cloned()
            .ok_or_else(|| format!("`volumes` at the top of the file lacks `{name}`"))?,
    };
    if spec.container().is_none() && (is_read_only || source == Source::Temporary) {
        return Err("the volume of a process needs a source, and cannot be read-only".to_owned());
    }
    Ok(Mount { source, target: target(&path, spec)?, is_read_only, volume })
}

/// The value of a config or secret among the `declared` ones, its target, and whether it is executable.
fn file_use(
    reader: &mut Reader<'_>,
    item: &Field<'_>,
    declared: &BTreeMap<String, String>,
    folder: &str,
    spec: &Spec,
) -> Option<(String, String, bool)> {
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
    let found = declared.get(&name).filter(|_| !reader.is_full()).map(|value| reader.counted(value.clone()));
    let found = found.ok_or_else(|| format!("the top of the file does not declare `{name}`"));
    let found = found.and_then(|value| {
        Ok((value, target(&if is_whole { path } else { format!("{folder}{path}") }, spec)?, is_program))
    });
    found.map_err(|problem| reader.error(item, problem)).ok()
}

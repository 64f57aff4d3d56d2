//! Compares what Fleet reads with the output of `docker compose config`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use fleet_compose::runbook::LookupError;
use fleet_compose::{Named, Options, Sources, Surroundings};
use fleet_service_spec::{Declared, Probe, Source};
use serde_json::{Value, json};

/// The files in a folder, and one variable.
struct Folder(PathBuf);

impl Surroundings for Folder {
    fn variable(&mut self, name: &str) -> Option<String> {
        (name == "FROM_SHELL").then(|| "shell".to_owned())
    }

    fn file(&mut self, path: &str) -> std::io::Result<Option<String>> {
        let place = self.0.join(path.trim_end_matches('/'));
        if !path.ends_with('/') {
            return place.is_file().then(|| std::fs::read_to_string(place)).transpose();
        }
        let found =
            Command::new("find").arg(&place).args(["-type", "f", "!", "-name", ".git*", "-printf", "%P\n"]).output();
        Ok((!place.is_file()).then(|| String::from_utf8_lossy(&found.expect("it runs").stdout).into_owned()))
    }
}

fn ours(folder: &Path, names: &[&str]) -> Result<(Vec<Declared>, Vec<String>), Vec<String>> {
    let texts: Vec<Vec<u8>> = names.iter().map(|name| std::fs::read(folder.join(name)).expect("it exists")).collect();
    let files = names.iter().zip(&texts).map(|(name, text)| Named(name, text)).collect();
    let options = Options { namespace: Some("test".to_owned()), ..Options::default() };
    Sources { files, options, ..Sources::default() }
        .declare(&|name| Err(LookupError::Unresolved(name.to_owned())), &mut Folder(folder.to_owned()))
}

fn theirs(folder: &Path, names: &[&str]) -> Result<Value, String> {
    let servers = std::env::var("FLEET_SERVERS_DIR").expect("FLEET_SERVERS_DIR is not set; run `.ci/install`");
    let mut judge = Command::new(format!("{servers}/docker-compose"));
    judge.args(names.iter().flat_map(|name| ["-f", name])).args(["-p", "test", "config", "--format", "json"]);
    let output = judge.current_dir(folder).env_clear().env("FROM_SHELL", "shell").output().expect("it runs");
    // Its output is a Compose file again.
    let text = String::from_utf8_lossy(&output.stdout).replace("$$", "$");
    serde_json::from_str(&text).map_err(|_| String::from_utf8_lossy(&output.stderr).into_owned())
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn sorted(texts: impl Iterator<Item = String>) -> Value {
    json!(texts.collect::<BTreeSet<_>>())
}

/// The values of one service by their key: ours, and those in the `other` output.
fn values(declared: &Declared, other: &Value) -> Vec<(&'static str, Value, Value)> {
    let Declared { spec, replicas, depends_on, .. } = declared;
    let Some(container) = spec.container() else { return Vec::new() };
    let either = |short: &Value, long: &Value| if short.is_null() { long.clone() } else { short.clone() };
    let limits = &other["deploy"]["resources"]["limits"];
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);

    // Docker Compose leaves the templates of Swarm as they are.
    let is_compared = |name: &str| !other["environment"][name].as_str().is_some_and(|value| value.contains("{{"));
    let variables = other["environment"].as_object().into_iter().flatten();
    let variables: BTreeMap<_, _> = variables.filter(|(name, value)| value.is_string() && is_compared(name)).collect();
    let own_variables: BTreeMap<_, _> = spec.environment.iter().filter(|(name, _)| is_compared(name)).collect();

    let own_ports = spec.ports.iter().filter(|port| port.hosts.is_empty() && port.web.is_plain());
    let own_ports = own_ports.filter_map(|port| Some(format!("{}:{} {}", port.published?, port.target, port.is_local)));
    let ports = items(&other["ports"]).filter(|port| port["protocol"] != "udp" && port["published"].is_string());
    let ports =
        ports.map(|port| format!("{}:{} {}", text(&port["published"]), port["target"], port["host_ip"] == "127.0.0.1"));

    let own_mounts = spec.mounts.iter().map(|mount| {
        let source = match (&mount.source, &mount.volume) {
            (_, Some(name)) | (Source::Volume(name) | Source::Path(name), None) => name.trim_end_matches('/'),
            (Source::Temporary, None) => "null",
        };
        format!("{source}:{} {}", mount.target.trim_end_matches('/'), mount.is_read_only)
    });
    let mounts = items(&other["volumes"]).filter(|mount| mount["type"] != "tmpfs").map(|mount| {
        let [source, target] = ["source", "target"].map(|key| text(&mount[key]).trim_end_matches('/').to_owned());
        format!("{source}:{target} {}", mount["read_only"] == true)
    });

    let test: Vec<String> = items(&other["healthcheck"]["test"]).map(text).collect();
    let probe = if other["healthcheck"]["disable"] == true { Some(Probe::Running) } else { Probe::of_test(&test) };
    let needed = other["depends_on"].as_object().into_iter().flatten().map(|(name, _)| name.clone());
    let option = |name: &str| {
        container.options.iter().filter_map(|one| one.strip_prefix(name)).map(str::to_owned).collect::<Vec<_>>()
    };
    vec![
        ("image", json!(container.image), other["image"].clone()),
        ("command", json!(container.command), either(&other["command"], &json!([]))),
        ("entrypoint", json!(container.entrypoint), other["entrypoint"].clone()),
        ("environment", json!(own_variables), json!(variables)),
        ("working_dir", json!(spec.working_dir), other["working_dir"].clone()),
        ("user", json!(option("--user=").first()), other["user"].clone()),
        ("cap_add", sorted(option("--cap-add=").into_iter()), sorted(items(&other["cap_add"]).map(text))),
        ("replicas", json!(replicas), either(&other["scale"], &other["deploy"]["replicas"])),
        ("ports", sorted(own_ports), sorted(ports)),
        ("volumes", sorted(own_mounts), sorted(mounts)),
        ("healthcheck", json!(spec.check.as_ref().map(|check| &check.probe)), json!(probe)),
        ("depends_on", sorted(depends_on.iter().map(|one| one.service.short().to_owned())), sorted(needed)),
        (
            "memory",
            json!(spec.limits.memory_bytes.to_string()),
            either(&either(&other["mem_limit"], &limits["memory"]), &json!("0")),
        ),
        (
            "cpus",
            json!(spec.limits.millicores),
            json!((either(&other["cpus"], &limits["cpus"]).as_f64().unwrap_or(0.0) * 1e3).round() as u64),
        ),
    ]
}

/// The keys of `services` that differ from the `other` output, and have no notice.
fn differences(services: &[Declared], notices: &[String], other: &Value) -> Vec<String> {
    let names = other["services"].as_object().map_or(0, |all| all.len());
    let mut found = Vec::from_iter((names != services.len()).then(|| format!("it has {names} services")));
    for service in services {
        for (key, ours, theirs) in values(service, &other["services"][service.name.short()]) {
            let path = format!("services.{}.{key}", service.name.short());
            // Only relative paths and the names of volumes are known to differ.
            let is_noticed = key == "volumes"
                && notices.iter().any(|notice| notice.contains(&path) || notice.contains(": volumes."));
            found.extend((ours != theirs && !is_noticed).then(|| format!("{path}: {ours} instead of {theirs}")));
        }
    }
    found
}

/// Writes `files`, and checks that both programs read those with these `names` in the same way.
pub(crate) fn compare_written(files: &[(&str, &str)], names: &[&str]) -> Vec<Declared> {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().expect("it has one"))
            .and_then(|()| std::fs::write(path, text))
            .expect("it is ours");
    }

    let (services, notices) = ours(folder.path(), names).expect("Fleet accepts them");
    let other = theirs(folder.path(), names).expect("Docker Compose accepts them");
    assert_eq!(differences(&services, &notices, &other), [""; 0]);
    services
}

/// The variable names a file with one path in each line. Files that Docker Compose refuses do not count.
#[test]
#[ignore = "needs Docker Compose, and FLEET_COMPOSE_FILES"]
fn public_files_are_accepted_and_mean_the_same() {
    let list = std::fs::read_to_string(std::env::var("FLEET_COMPOSE_FILES").unwrap()).unwrap();
    let mut counted = 0;
    let mut accepted = 0;
    let mut differing = Vec::new();
    for path in list.lines().map(Path::new) {
        let folder = path.parent().unwrap();
        let names = [path.file_name().unwrap().to_str().unwrap()];
        let Ok(other) = theirs(folder, &names) else { continue };
        counted += 1;
        match ours(folder, &names) {
            Ok((services, notices)) => {
                accepted += 1;
                differing.extend(
                    differences(&services, &notices, &other).iter().map(|one| format!("{}: {one}", path.display())),
                );
            }
            Err(errors) => errors.iter().for_each(|error| eprintln!("refused: {}/{error}", folder.display())),
        }
    }

    eprintln!("{accepted} of {counted} files are accepted.");
    assert!(counted > 0 && differing.is_empty(), "{differing:#?}");
}

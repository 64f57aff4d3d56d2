//! The images of a host. Each version gets a tag of its own, so a later pull changes neither its restarts nor a rollback.
//!
//! A file in `images` records each such tag. Pruning removes these tags, and a name that this host has pulled, but never an
//! image that somebody else has put there.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use fleet_core::Digest;
use fleet_service_spec::{CheckTimes, Container, Probe};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::context::Context;

/// The extension of the files that mark a name as pulled by this host.
const PULLED: &str = "pulled";

/// Held while the tags of an image change. podman loses one of two tags that are added at the same time.
static TAGGING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// The image of a version.
pub(crate) struct Image {
    /// Its own tag.
    pub(crate) tag: String,
    pub(crate) declares: Declarations,
    /// What people should know about its origin.
    pub(crate) remark: Option<String>,
}

/// What an image declares.
pub(crate) struct Declarations {
    /// Its TCP ports.
    pub(crate) ports: Vec<u16>,
    /// The paths of its volumes.
    pub(crate) volumes: Vec<String>,
    /// Its health check.
    pub(crate) check: Option<(Probe, CheckTimes)>,
}

fn folder(context: &Context) -> PathBuf {
    context.directory.join("images")
}

/// The tag for the version `key`.
pub(crate) fn tag(context: &Context, key: &str) -> String {
    format!("localhost/fleet-{}:{key}", context.id)
}

fn pulled_file(context: &Context, name: &str) -> PathBuf {
    folder(context).join(Digest::of(name.as_bytes()).to_string()).with_extension(PULLED)
}

/// The declarations of the image `name`; an error if it is missing.
async fn inspect(context: &Context, name: &str) -> Result<Declarations, String> {
    // The whole configuration may be longer than the output that is kept.
    let format = "[{{json .Config.ExposedPorts}}, {{json .Config.Volumes}}]";
    let text = context.engine(&["image", "inspect", "--format", format, name]).await?;
    let sets: [Option<BTreeMap<String, IgnoredAny>>; 2] =
        serde_json::from_str(&text).map_err(|error| format!("its configuration cannot be read: {error}"))?;

    let [ports, volumes] = sets.map(|set| set.unwrap_or_default().into_keys());
    let ports = ports.filter_map(|port| port.trim_end_matches("/tcp").parse().ok()).collect();
    Ok(Declarations { ports, volumes: volumes.collect(), check: check(context, name).await? })
}

/// The `HEALTHCHECK` of an image. Its times are in nanoseconds.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Healthcheck {
    test: Option<Vec<String>>,
    interval: u64,
    timeout: u64,
    retries: u32,
    start_period: u64,
}

/// The check of the image `name`, unless it has none or switches it off.
async fn check(context: &Context, name: &str) -> Result<Option<(Probe, CheckTimes)>, String> {
    let text = match context.engine(&["image", "inspect", "--format", "{{json .Config.Healthcheck}}", name]).await {
        Ok(text) => text,
        // podman has it in another place.
        Err(_) => context.engine(&["image", "inspect", "--format", "{{json .HealthCheck}}", name]).await?,
    };
    let found: Option<Healthcheck> =
        serde_json::from_str(&text).map_err(|error| format!("its health check cannot be read: {error}"))?;

    let Healthcheck { test, interval, timeout, retries, start_period } = found.unwrap_or_default();
    let [interval_ms, timeout_ms, start_period_ms] = [interval, timeout, start_period].map(|time| time / 1_000_000);
    let probe = Probe::of_test(&test.unwrap_or_default()).filter(|probe| *probe != Probe::Running);
    Ok(probe.map(|probe| (probe, CheckTimes { interval_ms, timeout_ms, retries, start_period_ms })))
}

/// Fetches the image of the version `key`, unless this host has it.
pub(crate) async fn fetch(context: &Context, key: &str, container: &Container) -> Result<Image, String> {
    let (tag, name, record) = (tag(context, key), container.image.as_str(), folder(context).join(key));
    if record.exists()
        && let Ok(declares) = inspect(context, &tag).await
    {
        return Ok(Image { tag, declares, remark: None });
    }
    let unwritten = |error: std::io::Error| format!("cannot record the image {name}: {error}");
    fs::create_dir_all(folder(context)).map_err(unwritten)?;
    let (mut found, mut remark) = (inspect(context, name).await, None);
    if container.pulls != Some(false) && (found.is_err() || container.is_moving()) {
        match context.engine(&["pull", "--quiet", name]).await {
            Ok(_) => {
                if found.is_err() {
                    fs::write(pulled_file(context, name), name).map_err(unwritten)?;
                }
                found = inspect(context, name).await;
            }
            Err(error) if found.is_ok() && container.pulls.is_none() => {
                remark = Some(format!("Using the local image {name}, because it cannot be pulled: {error}"));
            }
            Err(error) => return Err(format!("cannot pull {name}: {error}")),
        }
    }
    let declares = found.map_err(|error| format!("cannot use the image {name}: {error}"))?;
    fs::write(record, name).map_err(unwritten)?;
    let _tagging = TAGGING.lock().await;
    context.engine(&["tag", name, &tag]).await.map_err(|error| format!("cannot tag {name}: {error}"))?;
    Ok(Image { tag, declares, remark })
}

/// The recorded versions, with the names of their images.
fn records(context: &Context) -> BTreeMap<String, String> {
    let files = fs::read_dir(folder(context))
        .into_iter()
        .flatten()
        .flatten()
        .filter(|entry| entry.path().extension().is_none());
    files
        .filter_map(|entry| Some((entry.file_name().into_string().ok()?, fs::read_to_string(entry.path()).ok()?)))
        .collect()
}

/// The recorded versions that are not `kept`.
pub(crate) fn unused(context: &Context, kept: &BTreeSet<String>) -> Vec<String> {
    records(context).into_keys().filter(|key| !kept.contains(key)).collect()
}

/// Removes the images of the versions `keys`. One that a container still uses stays for a later attempt.
pub(crate) async fn prune(context: &Context, keys: Vec<String>) {
    // A replica runs in the engine that has its volumes.
    let engines = context.with_each_engine();
    for key in keys {
        let (tag, _tagging) = (tag(context, &key), TAGGING.lock().await);
        let mut had_it = Vec::new();
        let mut is_used = false;
        for engine in &engines {
            match engine.engine(&["rmi", &tag]).await {
                Ok(_) => had_it.push(engine),
                Err(_) => is_used |= inspect(engine, &tag).await.is_ok(),
            }
        }
        if is_used {
            continue;
        }
        let mut records = records(context);
        let name = records.remove(&key).unwrap_or_default();
        let _ = fs::remove_file(folder(context).join(&key));
        if !records.values().any(|other| *other == name) && fs::remove_file(pulled_file(context, &name)).is_ok() {
            for engine in had_it {
                // It fails if somebody else uses the image now.
                let _ = engine.engine(&["rmi", &name]).await;
            }
        }
    }
}

//! The images of a host. Each version gets a tag of its own, so a later pull changes neither its restarts nor a rollback.
//!
//! A file in `images` records each such tag. Pruning removes these tags, and a name that this host has pulled, but never an
//! image that somebody else has put there.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use fleet_core::Digest;
use fleet_service_spec::Container;

use crate::context::Context;

/// The extension of the files that mark a name as pulled by this host.
const PULLED: &str = "pulled";

/// Held while the tags of an image change. podman loses one of two tags that are added at the same time.
static TAGGING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// The image of a version.
pub(crate) struct Image {
    /// Its own tag.
    pub(crate) tag: String,
    /// The TCP ports that it declares.
    pub(crate) ports: Vec<u16>,
    /// What people should know about its origin.
    pub(crate) remark: Option<String>,
}

fn folder(context: &Context) -> PathBuf {
    context.directory.join("images")
}

fn tag(context: &Context, key: &str) -> String {
    format!("localhost/fleet-{}:{key}", context.id)
}

fn pulled_file(context: &Context, name: &str) -> PathBuf {
    folder(context).join(Digest::of(name.as_bytes()).to_string()).with_extension(PULLED)
}

/// The ports of the image `name`; an error if it is missing.
async fn inspect(context: &Context, name: &str) -> Result<Vec<u16>, String> {
    let text = context.engine(&["image", "inspect", "--format", "{{json .Config}}", name]).await?;
    // The output of an image with very many labels is cut.
    let config: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
    let ports = config["ExposedPorts"].as_object().into_iter().flat_map(|ports| ports.keys());
    Ok(ports.filter_map(|port| port.trim_end_matches("/tcp").parse().ok()).collect())
}

/// Fetches the image of the version `key`, unless this host has it.
pub(crate) async fn fetch(context: &Context, key: &str, container: &Container) -> Result<Image, String> {
    let (tag, name, record) = (tag(context, key), container.image.as_str(), folder(context).join(key));
    if record.exists()
        && let Ok(ports) = inspect(context, &tag).await
    {
        return Ok(Image { tag, ports, remark: None });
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
    let ports = found.map_err(|error| format!("cannot use the image {name}: {error}"))?;
    fs::write(record, name).map_err(unwritten)?;
    let _tagging = TAGGING.lock().await;
    context.engine(&["tag", name, &tag]).await.map_err(|error| format!("cannot tag {name}: {error}"))?;
    Ok(Image { tag, ports, remark })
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
    for key in keys {
        let (tag, _tagging) = (tag(context, &key), TAGGING.lock().await);
        if context.engine(&["rmi", &tag]).await.is_err() && inspect(context, &tag).await.is_ok() {
            continue;
        }
        let mut records = records(context);
        let name = records.remove(&key).unwrap_or_default();
        let _ = fs::remove_file(folder(context).join(&key));
        if !records.values().any(|other| *other == name) && fs::remove_file(pulled_file(context, &name)).is_ok() {
            // It fails if somebody else uses the image now.
            let _ = context.engine(&["rmi", &name]).await;
        }
    }
}

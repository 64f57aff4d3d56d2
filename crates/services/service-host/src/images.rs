//! The images of a host. Each version gets a tag of its own, so a later pull changes neither its restarts nor a rollback.
//!
//! A file in `images` records each such tag. Pruning removes these tags, and a name that this host has pulled, but never an
//! image that somebody else has put there.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::{fs, io};

use fleet_core::Digest;
use fleet_service_spec::host::Order;
use fleet_service_spec::{CheckTimes, Container, ImageIdentity, Probe};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::context::Context;
use crate::{Host, ProgramError, Settings};

/// The extension of the files that mark a name as pulled by this host.
const PULLED: &str = "pulled";

/// Held while the tags of an image change. podman loses one of two tags that are added at the same time.
static TAGGING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Why the image of a version is not available.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ImageError {
    #[error(transparent)]
    Engine(#[from] ProgramError),
    #[error("its configuration cannot be read: {0}")]
    Configuration(serde_json::Error),
    #[error("its health check cannot be read: {0}")]
    HealthCheck(serde_json::Error),
    #[error("cannot use the image {name}: {cause}")]
    Unusable { name: String, cause: Box<ImageError> },
    #[error("cannot pull {reference}{}: {cause}", login_advice(.cause))]
    Pull { reference: String, cause: ProgramError },
    #[error("cannot tag {name}: {cause}")]
    Tag { name: String, cause: ProgramError },
    #[error("cannot record the image {name}: {cause}")]
    Record { name: String, cause: io::Error },
    #[error(
        "{name} is the image {found} on this node, but this version has {wanted}; copy that image to the \
         node, or use a registry"
    )]
    Different { name: String, found: String, wanted: String },
}

/// The image of a version.
pub(crate) struct Image {
    /// Its own tag.
    pub(crate) tag: String,
    pub(crate) declares: Declarations,
    /// What people should know about its origin.
    pub(crate) remark: Option<String>,
}

impl Image {
    /// Whether it can stand for the `wanted` one.
    pub(crate) fn meets(&self, wanted: &ImageIdentity) -> bool {
        self.declares.meets(wanted)
    }
}

/// What an image declares.
pub(crate) struct Declarations {
    pub(crate) identity: ImageIdentity,
    /// All its names with a digest. An engine may have several for one repository.
    digests: Vec<String>,
    /// Its TCP ports.
    pub(crate) ports: Vec<u16>,
    /// The paths of its volumes.
    pub(crate) volumes: Vec<String>,
    /// Its health check.
    pub(crate) check: Option<(Probe, CheckTimes)>,
}

impl Declarations {
    fn meets(&self, wanted: &ImageIdentity) -> bool {
        // The engines write the name of one repository differently.
        let digest = wanted.digest.as_deref().and_then(|whole| whole.rsplit('@').next());
        wanted.is_met_by(&self.identity) || self.digests.iter().any(|own| own.rsplit('@').next() == digest)
    }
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

/// A set as the engines write it.
type Names = Option<BTreeMap<String, IgnoredAny>>;

/// The declarations of the image `name`; an error if it is missing.
async fn inspect(context: &Context, name: &str) -> Result<Declarations, ImageError> {
    // The whole configuration may be longer than the output that is kept.
    let format = "[{{json .Config.ExposedPorts}}, {{json .Config.Volumes}}, {{json .ID}}, {{json .RepoDigests}}, \
                  {{json .Architecture}}]";
    let text = context.engine(&["image", "inspect", "--format", format, name]).await?;
    let (ports, volumes, id, digests, architecture): (Names, Names, String, Option<Vec<String>>, String) =
        serde_json::from_str(&text).map_err(ImageError::Configuration)?;

    let [ports, volumes] = [ports, volumes].map(|set| set.unwrap_or_default().into_keys());
    let digests = digests.unwrap_or_default();
    let identity = ImageIdentity {
        id: id.trim_start_matches("sha256:").to_owned(),
        // podman gives every local image a digest in this repository, from which nobody can pull.
        digest: digests.iter().find(|digest| !digest.starts_with("localhost/")).cloned(),
        architecture,
    };
    Ok(Declarations {
        identity,
        digests,
        ports: ports.filter_map(|port| port.trim_end_matches("/tcp").parse().ok()).collect(),
        volumes: volumes.collect(),
        check: check(context, name).await?,
    })
}

impl Host {
    /// The image that has this `name` on this node, if there is one.
    pub async fn image(&self, settings: Settings, name: &str) -> Option<ImageIdentity> {
        inspect(&Context::new(self.directory(), settings), name).await.ok().map(|found| found.identity)
    }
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
async fn check(context: &Context, name: &str) -> Result<Option<(Probe, CheckTimes)>, ImageError> {
    let text = match context.engine(&["image", "inspect", "--format", "{{json .Config.Healthcheck}}", name]).await {
        Ok(text) => text,
        // podman has it in another place.
        Err(_) => context.engine(&["image", "inspect", "--format", "{{json .HealthCheck}}", name]).await?,
    };
    let found: Option<Healthcheck> = serde_json::from_str(&text).map_err(ImageError::HealthCheck)?;

    let Healthcheck { test, interval, timeout, retries, start_period } = found.unwrap_or_default();
    let [interval_ms, timeout_ms, start_period_ms] = [interval, timeout, start_period].map(|time| time / 1_000_000);
    let probe = Probe::of_test(&test.unwrap_or_default()).filter(|probe| *probe != Probe::Running);
    Ok(probe.map(|probe| (probe, CheckTimes { interval_ms, timeout_ms, retries, start_period_ms })))
}

/// Fetches the image of the version of `order`, unless this host has it.
pub(crate) async fn fetch(context: &Context, order: &Order, container: &Container) -> Result<Image, ImageError> {
    let tag = tag(context, &order.image_key);
    let record = folder(context).join(&order.image_key);
    if record.exists()
        && let Ok(declares) = inspect(context, &tag).await
        && order.image.as_ref().is_none_or(|wanted| declares.meets(wanted))
    {
        return Ok(Image { tag, declares, remark: None });
    }

    let name = &container.image;
    fs::create_dir_all(folder(context)).map_err(|error| unwritten(name, error))?;
    let (declares, remark) = match &order.image {
        Some(wanted) => (recorded(context, container, wanted).await?, None),
        None => named(context, container).await?,
    };

    fs::write(record, name).map_err(|error| unwritten(name, error))?;
    let _tagging = TAGGING.lock().await;
    let tagged = context.engine(&["tag", &declares.identity.id, &tag]).await;
    tagged.map_err(|cause| ImageError::Tag { name: name.clone(), cause })?;
    Ok(Image { tag, declares, remark })
}

fn unwritten(name: &str, cause: io::Error) -> ImageError {
    ImageError::Record { name: name.to_owned(), cause }
}

fn unusable(name: &str, cause: ImageError) -> ImageError {
    ImageError::Unusable { name: name.to_owned(), cause: Box::new(cause) }
}

/// The image that the name in `container` means here, and what people should know about its origin.
async fn named(context: &Context, container: &Container) -> Result<(Declarations, Option<String>), ImageError> {
    let name = container.image.as_str();
    let mut found = inspect(context, name).await;
    let mut remark = None;
    if container.pulls != Some(false) && (found.is_err() || container.is_moving()) {
        match pull(context, container, name).await {
            Ok(()) => {
                if found.is_err() {
                    fs::write(pulled_file(context, name), name).map_err(|error| unwritten(name, error))?;
                }
                found = inspect(context, name).await;
            }
            Err(error) if found.is_ok() && container.pulls.is_none() => {
                remark = Some(format!("Using the local image, because this node {error}"));
            }
            Err(error) => return Err(error),
        }
    }
    Ok((found.map_err(|error| unusable(name, error))?, remark))
}

/// The `wanted` image, which the site has recorded for the name in `container`.
async fn recorded(
    context: &Context,
    container: &Container,
    wanted: &ImageIdentity,
) -> Result<Declarations, ImageError> {
    if let Ok(found) = inspect(context, &wanted.id).await {
        return Ok(found);
    }
    let by_name = named(context, container).await.map(|(found, _)| found);
    if by_name.as_ref().is_ok_and(|found| found.meets(wanted)) {
        return by_name;
    }

    if let Some(digest) = wanted.digest.as_ref().filter(|_| container.pulls != Some(false)) {
        pull(context, container, digest).await?;
        return inspect(context, digest).await.map_err(|error| unusable(digest, error));
    }
    Err(ImageError::Different {
        name: container.image.clone(),
        found: by_name?.identity.short_id().to_owned(),
        wanted: wanted.short_id().to_owned(),
    })
}

/// Pulls `reference` for `container`.
async fn pull(context: &Context, container: &Container, reference: &str) -> Result<(), ImageError> {
    let platform = container.options.iter().map(String::as_str).filter(|option| option.starts_with("--platform="));
    let arguments: Vec<&str> = ["pull", "--quiet"].into_iter().chain(platform).chain([reference]).collect();
    let pulled = context.engine(&arguments).await;
    pulled.map(drop).map_err(|cause| ImageError::Pull { reference: reference.to_owned(), cause })
}

/// Advice for a pull that has failed with `error`, if the output of the engine tells of a refusal. Otherwise empty.
fn login_advice(error: &ProgramError) -> &'static str {
    let lower = error.to_string().to_lowercase();
    let is_refused = ["unauthorized", "authentication", "basic auth", "access denied", "denied:"]
        .iter()
        .any(|word| lower.contains(word));
    if is_refused { " (a private registry needs `docker login` on each node, as the user of its replicas)" } else { "" }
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

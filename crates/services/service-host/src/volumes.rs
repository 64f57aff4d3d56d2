//! Finds the volumes of a replica. An engine creates a missing volume without a word, so the host first checks each one
//! that has had data, in the engine that [its node remembers](crate::storage).

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use fleet_core::Digest;
use fleet_service_spec::host::{Order, Orders};
use fleet_service_spec::{Driver, ReplicaId, Source, Spec};

use crate::context::Context;
use crate::images::Image;
use crate::storage::{Memory, Place, Volumes};
use crate::{ProgramError, StorageError, folder};

/// The start of the name of each volume that a host creates.
pub(crate) const PREFIX: &str = "fleet-";
/// The label of a volume with a digest of its driver. Engines report the driver itself in different forms.
const DRIVER_LABEL: &str = "fleet.driver";

/// Why a replica cannot have its volumes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum VolumeError {
    #[error(transparent)]
    Engine(#[from] ProgramError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("its labels cannot be read: {0}")]
    Labels(serde_json::Error),
    #[error("{}: {cause}", .path.display())]
    Folder { path: PathBuf, cause: io::Error },
    #[error("cannot create the volume {name}: {cause}")]
    Create { name: String, cause: ProgramError },
    #[error(
        "the volume {0} was created with another `driver` or other `driver_opts`; for a new volume without \
         its local data, give it another name in the file"
    )]
    OtherDriver(String),
    #[error(
        "the volume `{volume}` had data, and is missing; restore it, or begin empty after `service remove \
         --forget-volumes` ({cause})"
    )]
    Missing { volume: String, cause: Box<VolumeError> },
    #[error("waiting for {name}, which has its volumes: {cause}")]
    AwaitedEngine { name: String, cause: ProgramError },
}

fn short_digest(text: &str) -> String {
    Digest::of(text.as_bytes()).to_string()[..8].to_owned()
}

/// The engine's name for the named `volume`. Names may contain every separator, so a digest keeps namespaces apart.
pub(crate) fn engine_name(order: &Order, volume: &str) -> String {
    let namespace = order.service.namespace();
    format!("{PREFIX}{namespace}-{volume}-{}", short_digest(namespace))
}

/// The options of an engine that mount `volumes`.
pub(crate) fn options(volumes: &Volumes) -> impl Iterator<Item = String> {
    volumes.iter().map(|(path, name)| format!("--volume={name}:{path}"))
}

/// The [`DRIVER_LABEL`] of the volume `name`; an error if that volume is missing.
async fn inspect(context: &Context, name: &str) -> Result<Option<String>, VolumeError> {
    let text = context.engine(&["volume", "inspect", "--format", "{{json .Labels}}", name]).await?;
    let labels: Option<BTreeMap<String, String>> = serde_json::from_str(&text).map_err(VolumeError::Labels)?;
    Ok(labels.unwrap_or_default().remove(DRIVER_LABEL))
}

/// The options of an engine that create a volume with `driver`.
fn driver_options(driver: &Driver) -> Vec<String> {
    let own = driver.options.iter().map(|(key, value)| format!("--opt={key}={value}"));
    std::iter::once(format!("--driver={}", driver.name)).chain(own).collect()
}

fn driver_label(driver: &Driver) -> String {
    short_digest(&driver_options(driver).join("\0"))
}

/// Creates the volume `name`, unless it exists.
async fn ensure(context: &Context, name: &str, driver: Option<&Driver>) -> Result<(), VolumeError> {
    if inspect(context, name).await.is_ok() {
        return Ok(());
    }

    let mut options = driver.map(driver_options).unwrap_or_default();
    options.extend(driver.map(|driver| format!("--label={DRIVER_LABEL}={}", driver_label(driver))));
    let words: Vec<&str> =
        ["volume", "create"].into_iter().chain(options.iter().map(String::as_str)).chain([name]).collect();
    match context.engine(&words).await {
        Ok(_) => Ok(()),
        // Another replica may have been quicker.
        Err(cause) => {
            inspect(context, name).await.map(drop).map_err(|_| VolumeError::Create { name: name.to_owned(), cause })
        }
    }
}

/// Refuses a volume of `order` that exists with another driver. The engine would silently keep that one.
pub(crate) async fn check_drivers(context: &Context, order: &Order) -> Result<(), VolumeError> {
    for volume in order.spec.volumes() {
        let name = engine_name(order, volume);
        let wanted = order.spec.drivers.get(volume).map(driver_label);
        if inspect(context, &name).await.is_ok_and(|found| found != wanted) {
            return Err(VolumeError::OtherDriver(name));
        }
    }
    Ok(())
}

/// Records that the process of `order` uses its volumes.
pub(crate) fn record_use(context: &Context, order: &Order) -> Result<(), StorageError> {
    Memory::change(&context.directory, |memory| add_user(memory, order))
}

fn add_user(memory: &mut Memory, order: &Order) {
    for volume in order.spec.volumes() {
        memory.users.entry(user_key(order, volume)).or_default().insert(order.service_key().to_owned());
    }
}

/// The key of `volume` in [`Memory::users`]. A process and a container have different storage under one name.
fn user_key(order: &Order, volume: &str) -> String {
    match order.spec.container() {
        Some(_) => engine_name(order, volume),
        None => format!("{}/{volume}", order.service.namespace()),
    }
}

fn missing(volume: &str, cause: VolumeError) -> VolumeError {
    VolumeError::Missing { volume: volume.to_owned(), cause: Box::new(cause) }
}

/// The surroundings in which the replica of `order` has its data. The error says what it must wait for.
pub(crate) async fn locate(context: &Arc<Context>, order: &Order) -> Result<Arc<Context>, VolumeError> {
    let memory = Memory::read(&context.directory)?;
    // The site does not know on which nodes a global service has had data.
    let was_used = |volume: &str| {
        memory.users.get(&user_key(order, volume)).is_some_and(|users| users.contains(order.service_key()))
    };
    let is_filled =
        |volume: &&str| order.storage.filled.contains(*volume) || order.spec.placement.is_global && was_used(volume);
    let filled: Vec<&str> = order.spec.volumes().filter(is_filled).collect();

    if order.spec.container().is_none() {
        for volume in filled {
            let path = folder::volume(context, order, volume);
            let found = context.supervisor.as_user(|| std::fs::metadata(&path));
            found.map_err(|cause| missing(volume, VolumeError::Folder { path, cause }))?;
        }
        return Ok(Arc::clone(context));
    }

    let context =
        engine_with_data(context, order, &memory, &filled).await?.map_or_else(|| Arc::clone(context), Arc::new);
    for volume in filled {
        inspect(&context, &engine_name(order, volume)).await.map_err(|error| missing(volume, error))?;
    }
    Ok(context)
}

/// The engine that has the `filled` volumes of `order`, or any other of its volumes.
async fn engine_with_data(
    context: &Context,
    order: &Order,
    memory: &Memory,
    filled: &[&str],
) -> Result<Option<Context>, VolumeError> {
    let filled = filled.iter().map(|volume| engine_name(order, volume));
    let anonymous = memory.places_of(order).flat_map(|(_, place)| place.volumes.values().cloned());
    let remembered = filled.chain(anonymous).find_map(|name| memory.engines.get(&name));
    // A global service may get the volumes of one that was removed.
    let of_global = order.spec.volumes().filter(|_| order.spec.placement.is_global);
    let mut earlier = of_global.filter_map(|volume| memory.engines.get(&engine_name(order, volume)));
    let installed = context.supervisor.engines();
    if let Some(name) = remembered.or_else(|| earlier.find(|name| installed.contains(&name.as_str()))) {
        let engine = context.with_engine(name);
        engine.engine(&["version"]).await.map_err(|cause| VolumeError::AwaitedEngine { name: name.clone(), cause })?;
        return Ok(Some(engine));
    }

    // Earlier releases have not recorded the engine.
    for engine in context.with_each_engine() {
        for volume in order.spec.volumes() {
            if inspect(&engine, &engine_name(order, volume)).await.is_ok() {
                return Ok(Some(engine));
            }
        }
    }
    Ok(None)
}

/// The paths at which a container with `spec` and `image` has anonymous volumes.
pub(crate) fn anonymous_paths(spec: &Spec, image: &Image) -> BTreeSet<String> {
    let plain = |path: &str| format!("/{}", path.trim_matches('/'));
    let (anonymous, others): (Vec<_>, Vec<_>) = spec.mounts.iter().partition(|mount| mount.source == Source::Temporary);
    let options = spec.container().into_iter().flat_map(|container| &container.options);
    let in_memory = options.filter_map(|option| option.strip_prefix("--tmpfs=")?.split(':').next());
    let files = spec.files.iter().map(|file| &file.target).chain(spec.secrets.iter().map(|secret| &secret.target));
    let covered: BTreeSet<String> =
        others.iter().map(|mount| &mount.target).chain(files).map(String::as_str).chain(in_memory).map(plain).collect();

    let paths = anonymous.iter().map(|mount| &mount.target).chain(&image.declares.volumes);
    paths.map(|path| plain(path)).filter(|path| !covered.contains(path)).collect()
}

/// Returns the anonymous volumes of `replica` at `paths`, and records the engine of all its volumes. `remark` receives what
/// people should know about them.
pub(crate) async fn provide(
    context: &Context,
    replica: ReplicaId,
    order: &Order,
    paths: &BTreeSet<String>,
    mut remark: impl FnMut(String),
) -> Result<Volumes, VolumeError> {
    let claimed = Memory::change(&context.directory, |memory| memory.claim(replica, order))?;
    let mut place = claimed.unwrap_or_else(|| Place::new(order));
    release(context, &mut place).await;

    for path in paths {
        if let Some(name) = place.volumes.get(path) {
            inspect(context, name).await.map_err(|error| missing(path, error))?;
            continue;
        }
        let name = format!("{PREFIX}{}-{}-{}-{}", context.id, order.service_key(), replica.0, short_digest(path));
        ensure(context, &name, None).await?;
        remark(format!("It begins with the new volume {name} at {path}."));
        place.volumes.insert(path.clone(), name);
    }

    let (used, unused): (Volumes, Volumes) =
        place.volumes.clone().into_iter().partition(|(path, _)| paths.contains(path));
    unused.iter().for_each(|(path, name)| remark(format!("The earlier data of {path} stays in the volume {name}.")));

    let named: Vec<String> = order.spec.volumes().map(|volume| engine_name(order, volume)).collect();
    for (volume, name) in order.spec.volumes().zip(&named) {
        ensure(context, name, order.spec.drivers.get(volume)).await?;
    }
    let engine = context.engine_name().await?;
    Memory::change(&context.directory, |memory| {
        add_user(memory, order);
        memory.engines.extend(named.into_iter().chain(used.values().cloned()).map(|name| (name, engine.clone())));
        if !place.volumes.is_empty() {
            memory.places.insert(replica, place);
        }
    })?;
    Ok(used)
}

/// Removes the container that has held the volumes of `place`. After a failure, the next start tries again.
async fn release(context: &Context, place: &mut Place) {
    if let Some(holder) = &place.holder
        && context.engine(&["rm", "--force", holder]).await.is_ok()
    {
        place.holder = None;
    }
}

/// The replicas with temporary volumes that nothing in `orders` needs or may take over.
pub(crate) fn ended(memory: &Memory, orders: &Orders) -> Vec<ReplicaId> {
    let is_needed = |owner: &ReplicaId, place: &Place| {
        let may_claim = |(replica, order): (&ReplicaId, &Order)| {
            order.service_key() == place.service
                && order.spec.passes_on_anonymous_volumes()
                && !memory.places.contains_key(replica)
        };
        !place.is_temporary || orders.replicas.contains_key(owner) || orders.replicas.iter().any(may_claim)
    };
    memory.places.iter().filter(|(owner, place)| !is_needed(owner, place)).map(|(owner, _)| *owner).collect()
}

/// Deletes the temporary volumes of the `ended` replicas. One that cannot be deleted stays for a later attempt.
pub(crate) async fn prune(context: &Context, memory: Memory, ended: Vec<ReplicaId>) -> Result<(), VolumeError> {
    for (owner, mut place) in memory.places.into_iter().filter(|(owner, _)| ended.contains(owner)) {
        for name in place.volumes.clone().values() {
            let Some(engine) = memory.engines.get(name).map(|engine| context.with_engine(engine)) else { continue };
            release(&engine, &mut place).await;
            engine.engine(&["volume", "rm", "--force", name]).await?;
        }
        Memory::change(&context.directory, |memory| {
            memory.engines.retain(|name, _| place.volumes.values().all(|deleted| deleted != name));
            memory.places.remove(&owner);
        })?;
    }
    Ok(())
}

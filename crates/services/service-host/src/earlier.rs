//! Adopts the anonymous volumes of a host of release 0.4, which deletes them with their containers when it stops.
//!
//! The node mounts them into a second container that never starts, because no engine deletes a volume that is in use. It
//! records them as a [place](crate::storage), which the next host gives to the same replica or to its successor.
//!
//! An adoption can be repeated at any point, because the replica's own container holds the volumes until its host stops.

use std::collections::{BTreeMap, BTreeSet};

use fleet_service_spec::ServiceName;
use serde::Deserialize;

use crate::context::Context;
use crate::storage::{Memory, Place, Volumes};
use crate::{Adoptee, Error, Host, ProgramError, Settings, volumes};

/// Makes an engine print a [`Description`].
const DESCRIPTION_FORMAT: &str = r#"{"service": {{json (index .Config.Labels "fleet.service")}}, "image": {{json .Image}}, "mounts": {{json .Mounts}} }"#;

/// The container of a replica, as its engine describes it.
#[derive(Deserialize)]
struct Description {
    service: ServiceName,
    image: String,
    mounts: Option<Vec<Mounted>>,
}

/// A mount of a container. Only a volume has a name.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mounted {
    name: Option<String>,
    destination: String,
}

impl Description {
    async fn read(engine: &Context, container: &str) -> Result<Self, Error> {
        let text = engine.engine(&["container", "inspect", "--format", DESCRIPTION_FORMAT, container]).await?;
        serde_json::from_str(&text).map_err(|cause| Error::Description { container: container.to_owned(), cause })
    }

    fn anonymous_volumes(&self) -> Volumes {
        let named =
            self.mounts.iter().flatten().filter_map(|mount| Some((mount.destination.clone(), mount.name.clone()?)));
        named.filter(|(_, name)| !name.is_empty() && !name.starts_with(volumes::PREFIX)).collect()
    }
}

impl Host {
    /// Adopts the anonymous volumes of those `adoptees` that have a container. The host may stop afterwards.
    ///
    /// # Errors
    /// If an engine or the disk fails.
    pub async fn adopt_volumes(&self, settings: Settings, adoptees: &[Adoptee]) -> Result<(), Error> {
        let context = Context::new(self.directory(), settings);
        let name_of = |adoptee: &Adoptee| context.container_name(adoptee.replica, &adoptee.service);
        let names: BTreeSet<String> = adoptees.iter().map(name_of).collect();
        let own_names = format!("--filter=name=fleet-{}-", context.id);

        let mut found = BTreeSet::new();
        let mut failures = BTreeMap::new();
        for engine_name in context.supervisor.engines() {
            let engine = context.with_engine(engine_name);
            let listed = match engine.engine(&["ps", "--all", &own_names, "--format={{.Names}}"]).await {
                Ok(listed) => listed,
                Err(error) => {
                    failures.insert(engine_name, error);
                    continue;
                }
            };

            for container in listed.lines().filter(|container| names.contains(*container)) {
                let description = Description::read(&engine, container).await?;
                let is_owner = |one: &&Adoptee| one.service == description.service && name_of(one) == container;
                if let Some(adoptee) = adoptees.iter().find(is_owner) {
                    adopt(&engine, container, &description, adoptee).await?;
                    found.insert(adoptee.replica);
                }
            }
        }

        // A client without an engine is common, so a failure counts only if that engine may have a replica.
        let is_missing = |adoptee: &Adoptee| adoptee.is_running && !found.contains(&adoptee.replica);
        if failures.is_empty() || !adoptees.iter().any(is_missing) {
            return Ok(());
        }
        Err(Error::Engines(failures.into_iter().collect()))
    }
}

/// Holds and records the anonymous volumes of `container`.
async fn adopt(engine: &Context, container: &str, description: &Description, adoptee: &Adoptee) -> Result<(), Error> {
    let empty =
        || Place { service: adoptee.service_key.clone(), is_temporary: adoptee.is_temporary, ..Place::default() };
    let mut place = Memory::read(&engine.directory)?.places.remove(&adoptee.replica).unwrap_or_else(empty);
    let found = description.anonymous_volumes();
    if found.is_empty() {
        return Ok(());
    }
    place.volumes.extend(found);

    let holder = format!("{container}-volumes");
    for earlier in place.holder.iter().chain([&holder]) {
        let _missing = engine.engine(&["rm", "--force", earlier]).await;
    }
    let create = engine.supervisor.engine(&["create", "--pull=never", "--name", &holder]).await;
    let mut create = create.map_err(ProgramError::NoEngine)?;
    create.command.extend(volumes::options(&place.volumes).chain([description.image.clone(), "true".to_owned()]));
    engine.run(create).await?;

    let engine_name = engine.engine_name().await?;
    Memory::change(&engine.directory, |memory| {
        memory.engines.extend(place.volumes.values().map(|name| (name.clone(), engine_name.clone())));
        memory.places.insert(adoptee.replica, Place { holder: Some(holder), ..place });
    })?;
    Ok(())
}

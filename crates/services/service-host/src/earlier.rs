//! Keeps the anonymous volumes of replicas whose host is still of release 0.4. Such a host outlives the upgrade of its node,
//! and deletes these volumes with their container.
//!
//! So the node mounts them into a second container that never starts, because no engine deletes a volume that is in use. It
//! records them as a [place](crate::storage), and names them in its orders, so that restarts and successors get them.

use std::sync::Arc;

use fleet_service_spec::host::{Order, Orders, Report};
use fleet_service_spec::{Program, ReplicaId, Source};
use serde::Deserialize;

use crate::context::Context;
use crate::storage::{Memory, Place, Volumes};
use crate::{Host, Settings, images, volumes};

/// A mount of a container, as its engine describes it. Only a volume has a name.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mounted {
    name: Option<String>,
    destination: String,
}

/// The engine that has `container`, and the anonymous volumes of that.
async fn find(context: &Context, container: &str) -> Result<(Context, Volumes), String> {
    let mut problem = "there is no engine".to_owned();
    for engine in context.with_each_engine() {
        match engine.engine(&["container", "inspect", "--format", "{{json .Mounts}}", container]).await {
            Ok(text) => {
                let mounts: Option<Vec<Mounted>> = serde_json::from_str(&text).map_err(|error| error.to_string())?;
                let named = mounts.into_iter().flatten().filter_map(|mount| Some((mount.destination, mount.name?)));
                let anonymous = named.filter(|(_, name)| !name.is_empty() && !name.starts_with(volumes::PREFIX));
                return Ok((engine, anonymous.collect()));
            }
            Err(error) => problem = error,
        }
    }
    Err(problem)
}

impl Host {
    /// Protects the anonymous volumes of the running container `replica` from a host of an earlier release.
    ///
    /// # Errors
    /// The message of the engine, or of the file system.
    pub async fn adopt_volumes(&self, settings: Settings, replica: ReplicaId, order: &Order) -> Result<(), String> {
        let mut place = Memory::read(self.directory())?.places.remove(&replica).unwrap_or_else(|| Place::new(order));
        let context = Context::new(self.directory(), settings);
        let container = context.container_name(replica, &order.service);
        let (engine, found) = find(&context, &container).await?;
        if found.iter().all(|(path, name)| place.volumes.get(path) == Some(name)) {
            return Ok(());
        }
        place.volumes.extend(found);

        let holder = format!("{container}-volumes");
        for earlier in place.holder.iter().chain([&holder]) {
            // The running container holds the volumes in the meantime.
            let _missing = engine.engine(&["rm", "--force", earlier]).await;
        }
        let mut create = engine.supervisor.engine(&["create", "--pull=never", "--name", &holder]).await?;
        create.command.extend(
            volumes::options(&place.volumes).chain([images::tag(&context, &order.image_key), "true".to_owned()]),
        );
        engine.run(create).await?;

        let engine = engine.engine_name().await?;
        Memory::change(self.directory(), |memory| {
            memory.engines.extend(place.volumes.values().map(|name| (name.clone(), engine.clone())));
            memory.places.insert(replica, Place { holder: Some(holder), ..place });
        })
    }

    /// Changes `orders` so that a host of an earlier release mounts the adopted volumes, and waits for each predecessor with state.
    ///
    /// # Errors
    /// If the record of the volumes cannot be read or written.
    pub fn name_adopted_volumes(&self, orders: &mut Orders) -> Result<(), String> {
        Memory::change(self.directory(), |memory| {
            memory.follow(orders);
            for (replica, order) in orders.replicas.iter_mut().filter(|(_, order)| order.may_start) {
                if order.storage.stops_first {
                    Arc::make_mut(&mut order.spec).update.stops_first = Some(true);
                }
                let Some(Place { volumes: mut adopted, .. }) = memory.claim(*replica, order) else { continue };
                let spec = Arc::make_mut(&mut order.spec);
                let is_at = |target: &str, path: &str| target.trim_end_matches('/') == path;
                adopted.retain(|path, _| {
                    spec.mounts.iter().all(|mount| mount.source == Source::Temporary || !is_at(&mount.target, path))
                });
                spec.mounts.retain(|mount| adopted.keys().all(|path| !is_at(&mount.target, path)));
                if let Program::Container(container) = &mut spec.program {
                    container.options.extend(volumes::options(&adopted));
                }
            }
        })
    }

    /// Adds the adopted volumes to the `report` of a host of an earlier release.
    ///
    /// # Errors
    /// If the record of the volumes cannot be read.
    pub fn report_adopted_volumes(&self, report: &mut Report) -> Result<(), String> {
        for (replica, place) in Memory::read(self.directory())?.places {
            report
                .replicas
                .entry(replica)
                .and_modify(|status| status.anonymous_volumes = place.volumes.into_keys().collect());
        }
        Ok(())
    }
}

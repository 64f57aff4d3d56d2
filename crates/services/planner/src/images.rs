//! One image for each version. The first node that has fetched it decides, and no replica starts before the site has recorded it.

use std::collections::BTreeMap;

use fleet_core::NodeId;
use fleet_service_spec::ImageIdentity;

use crate::{Service, Version, World};

/// Records the images that the replicas of `service` have fetched for versions without one.
pub(crate) fn record(service: &mut Service, world: &World) {
    for version in service.versions.iter_mut().filter(|version| version.awaits_image) {
        let mut own = service.replicas.iter().filter(|replica| replica.version == version.number);
        if let Some(found) = own.find_map(|replica| Some((world.status(replica)?.image.clone()?, replica.node))) {
            version.image = Some(found);
            version.awaits_image = false;
        }
    }
}

impl Service {
    /// Its version with this `number`.
    pub fn version(&self, number: u32) -> Option<&Version> {
        self.versions.iter().find(|version| version.number == number)
    }

    /// Whether a caller with a scope has written the version with this `number`.
    pub fn is_of_team(&self, number: u32) -> bool {
        self.version(number).is_some_and(|version| version.is_of_team)
    }
}

impl Version {
    /// The image to which its name has moved, by what that name means on some nodes now. A node that has fetched the recorded
    /// image by its digest may always have had another one under the name, so it does not count alone.
    pub fn moved_image(&self, found: &BTreeMap<NodeId, ImageIdentity>) -> Option<(ImageIdentity, NodeId)> {
        let (recorded, origin) = self.image.as_ref()?;
        let (node, image) = found
            .get_key_value(origin)
            .or_else(|| found.first_key_value().filter(|_| found.values().all(|image| !recorded.is_met_by(image))))?;
        (!recorded.is_met_by(image)).then(|| (image.clone(), *node))
    }
}

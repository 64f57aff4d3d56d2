//! Notices that the name of an image has moved, when a file is deployed again without a change. As in Compose, the images of the
//! nodes count; only `pull_policy: always` and the tag `latest` ask the registry.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::NodeId;
use fleet_planner::State;
use fleet_service_spec::{Declared, ImageIdentity, ServiceName};
use fleet_site_access::nodes;
use futures_util::future::join_all;

use crate::ServicesContext;
use crate::questions::Question;

/// What has become of the images of some services.
#[derive(Default)]
pub(crate) struct Images {
    pub(crate) moved: BTreeMap<ServiceName, (ImageIdentity, NodeId)>,
    /// About those for which no node has responded.
    pub(crate) notices: Vec<String>,
}

impl ServicesContext {
    /// Looks at the images of those `services` that are in `state` with the same settings.
    pub(crate) async fn look_at_images(&self, services: &[Declared], state: &State) -> Images {
        let mut images = Images::default();
        for one in
            join_all(services.iter().map(|service| self.look_at_image(service, state))).await.into_iter().flatten()
        {
            images.moved.extend(one.moved);
            images.notices.extend(one.notices);
        }
        images
    }

    async fn look_at_image(&self, declared: &Declared, state: &State) -> Option<Images> {
        let service =
            state.services.get(&declared.name).filter(|service| !service.is_removed && !declared.is_always_new)?;
        let version = service.version(service.current).filter(|_| *state.current_spec(service) == declared.spec)?;
        let name = &declared.spec.container()?.image;
        let (_, origin) = version.image.as_ref().filter(|_| !name.contains('@'))?;

        let asked: BTreeSet<NodeId> = service.replicas.iter().map(|replica| replica.node).chain([*origin]).collect();
        let question = &Question::Image(name.clone());
        let ask = |node| async move { Some((node, self.ask::<Option<ImageIdentity>>(node, question).await.ok()?)) };
        let alive = asked.into_iter().filter(|node| self.areas.is_alive(*node)).collect();
        let answers: Vec<_> = nodes::each(alive, ask).await.into_iter().flatten().collect();

        let mut images = Images::default();
        if answers.is_empty() {
            images
                .notices
                .push(format!("{}: no node has said in time whether {name} is still the same image", service.name));
        }
        let found = answers.into_iter().filter_map(|(node, image)| Some((node, image?))).collect();
        images.moved.extend(version.moved_image(&found).map(|moved| (service.name.clone(), moved)));
        Some(images)
    }
}

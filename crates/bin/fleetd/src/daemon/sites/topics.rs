//! Registers the services for requests of other sites over the links, and starts the clients, by topic.

use std::sync::Arc;

use fleet_core::{Error, SiteName};
use fleet_node::ports::{SiteServer, SiteTopic, Sites};
use fleet_sites::authorities;
use fleet_sites::authorities::Authorities;
use fleet_sites::notes::Notes;
use fleet_store::Payload;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::unknown_groups;
use super::unknown_groups::Strangers;
use crate::daemon::start::parts::Parts;

/// Starts the services and clients for other sites. The caller that stops the node ends the tasks.
pub(crate) fn start(parts: &Parts, runtime: &Handle) -> [JoinHandle<()>; 4] {
    let links: Arc<dyn Sites> = Arc::new(parts.sites.clone());
    let catalog = parts.catalogs.clone();
    let notes = Notes::new(parts.site.clone(), parts.identity.first_site().clone());
    let workflows = parts.workflows.clone();
    let courier = (parts.node.courier_server())
        .with_rules(parts.site_rules.clone(), Arc::new(move |spec| Box::pin(workflows.clone().awaited_author(spec))));
    parts.sites.serve(SiteTopic::Courier, Arc::new(courier));
    parts.sites.serve(SiteTopic::Catalog, Arc::new(catalog.clone()));
    let authorities = Authorities::new(parts.site.clone(), parts.trust.clone(), parts.identity.first_site().clone());
    let strangers = Strangers::new(parts.site.clone(), parts.identity.first_site().clone());
    let registry =
        RegistryTopic { notes: notes.clone(), authorities: authorities.clone(), strangers: strangers.clone() };
    parts.sites.serve(SiteTopic::Registry, Arc::new(registry));
    let group = parts.site.group().clone();
    let leads = move || group.serving_term().is_some();
    [
        runtime.spawn(catalog.run(Arc::clone(&links), leads)),
        runtime.spawn(authorities.run(Arc::clone(&links))),
        runtime.spawn(strangers.run(Arc::clone(&links))),
        runtime.spawn(notes.run(links, parts.sites.unregistered())),
    ]
}

/// Serves requests about the registry, by the version of the message. A program that supports only site notes refuses
/// the other versions, and the link stays open.
struct RegistryTopic {
    notes: Notes,
    authorities: Authorities,
    strangers: Strangers,
}

impl SiteServer for RegistryTopic {
    fn answer(&self, from: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        match message.as_slice().first() {
            Some(&authorities::VERSION) => self.authorities.answer(from, message),
            Some(&unknown_groups::VERSION) => self.strangers.answer(from, message),
            _ => self.notes.answer(from, message),
        }
    }
}

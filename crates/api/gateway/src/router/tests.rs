//! The router with handlers that respond with fixed words, at a site without links.

use fleet_node::decisions::site_rules::SiteRules;
use fleet_node::ports::{KnownSites, SiteTopic, Sites};
use fleet_protocol::client::SITE_HEADER;
use fleet_protocol::roles::Rights;
use fleet_store::Payload;
use fleet_trust::principal::{ActingJob, Principal};
use tokio::sync::watch;
use tower::ServiceExt;

use super::*;
use crate::remote_site::calls::call;
use crate::remote_site::message::{good, reply};

struct OtherSite;

impl Sites for OtherSite {
    fn ask(&self, _: fleet_core::SiteName, _: SiteTopic, _: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        std::future::ready(Ok(Payload::from("other site"))).boxed()
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        watch::channel(Arc::default()).1
    }
}

fn entry(method: Method) -> Entry {
    let check: Check = Box::new(|_| std::future::ready(Ok(good(b"check"))).boxed());
    Entry {
        serve: Box::new(|_| std::future::ready(Ok(good(b"handler"))).boxed()),
        check: (method.rules().scoping == Scoping::ByObject).then_some(check),
        is_checked_without_scope: |_| false,
        ignores_new_fields: false,
        stays_at_called_site: false,
    }
}

/// A router in which `special` has these `entries`, and every other method has the usual one.
fn router(special: Method, entries: Vec<Entry>) -> Result<Router, Error> {
    let mut table = Table::default();
    for entry in entries {
        table.add(special, entry);
    }
    for method in Method::ALL.iter().filter(|method| **method != special) {
        table.add(*method, entry(*method));
    }
    Router::new(table, SiteRouting::new(&SiteRules::default(), Arc::new(OtherSite)))
}

fn usual_router() -> Router {
    router(Method::FleetSubmit, vec![entry(Method::FleetSubmit)]).unwrap()
}

fn request(method: Method, scope: Option<Scope>, site: Option<&str>) -> Request<Body> {
    let mut request = call(method.path(), b"").unwrap();
    if let Some(scope) = scope {
        let rights = Rights { role: "team".to_owned(), actions: Default::default(), scope };
        let principal = Principal::Workflow { name: "shop/pay".to_owned() };
        let job = ActingJob { job: fleet_core::JobId::generate(), rights, principal };
        request.extensions_mut().insert(PeerIdentity::Job(Arc::new(job)));
    }
    if let Some(site) = site {
        request.headers_mut().insert(SITE_HEADER, site.parse().unwrap());
    }
    request
}

async fn responder(service: Transport, request: Request<Body>) -> Result<String, ErrorKind> {
    let message = reply(service.oneshot(request).await.unwrap()).await.map_err(|error| error.kind)?;
    Ok(String::from_utf8(message.to_vec()).unwrap())
}

fn team() -> Option<Scope> {
    Some(Scope { namespaces: vec!["shop".to_owned()], ..Scope::default() })
}

#[test]
fn each_method_needs_one_handler_and_its_check() {
    let method = Method::FleetPutQueue;
    for (entries, problem) in [
        (vec![], "no handler"),
        (vec![entry(method), entry(method)], "several handlers"),
        (vec![Entry { check: None, ..entry(method) }], "no check of the scope"),
        (vec![Entry { ignores_new_fields: true, ..entry(method) }], "new fields that nothing checks"),
    ] {
        let error = router(method, entries).err().unwrap();
        assert_eq!(error.message, format!("the method /fleet.v1.Fleet/PutQueue has {problem}"));
    }
}

#[tokio::test]
async fn only_callers_with_a_scope_pass_the_check() {
    let clients = usual_router().for_clients();
    for (method, scope, expected) in [
        (Method::FleetListJobs, None, "handler"),
        (Method::FleetListJobs, team(), "check"),
        (Method::FleetListNodes, team(), "handler"),
    ] {
        assert_eq!(responder(clients.clone(), request(method, scope, None)).await.unwrap(), expected, "{method:?}");
    }
}

#[tokio::test]
async fn route_can_ask_for_the_check_of_every_caller() {
    let method = Method::FleetPutOwnership;
    let router = router(method, vec![Entry { is_checked_without_scope: |_| true, ..entry(method) }]).unwrap();
    assert_eq!(responder(router.for_clients(), request(method, None, None)).await.unwrap(), "check");
}

#[tokio::test]
async fn site_outside_the_scope_is_refused_for_any_method() {
    let scope = Scope { sites: vec!["north".to_owned()], ..Scope::default() };
    for (site, expected) in [("north", Ok("other site".to_owned())), ("south", Err(ErrorKind::PermissionDenied))] {
        let request = request(Method::FleetListNodes, Some(scope.clone()), Some(site));
        assert_eq!(responder(usual_router().for_clients(), request).await, expected, "{site}");
    }
}

#[tokio::test]
async fn route_can_keep_calls_for_other_sites() {
    let method = Method::FleetWatchJob;
    let router = router(method, vec![Entry { stays_at_called_site: true, ..entry(method) }]).unwrap();
    for (method, expected) in [(method, "handler"), (Method::FleetGetJob, "other site")] {
        assert_eq!(responder(router.for_clients(), request(method, None, Some("south"))).await.unwrap(), expected);
    }
}

#[tokio::test]
async fn clients_reach_no_service_of_nodes() {
    let router = usual_router();
    for method in [Method::PeerGetKeyring, Method::CatalogSyncAsk, Method::SitesRelay] {
        let ask = |service| responder(service, request(method, None, None));
        assert_eq!(ask(router.for_nodes()).await.unwrap(), "handler");
        assert_eq!(ask(router.for_clients()).await, Err(ErrorKind::Unsupported));
    }
}

#[tokio::test]
async fn method_of_a_later_release_is_unimplemented() {
    let later = call("/fleet.peer.v1.Peer/Later", b"").unwrap();
    assert_eq!(responder(usual_router().for_nodes(), later).await, Err(ErrorKind::Unsupported));
}

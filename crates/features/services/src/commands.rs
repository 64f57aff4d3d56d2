//! The requests that change services, on the leader.

use std::sync::Arc;

use fleet_compose::runbook::LookupError;
use fleet_compose::{Given, Named, Options, Sources};
use fleet_core::{Digest, Error, ErrorKind, NodeId, Timestamp};
use fleet_planner::{NodeReport, Planned, Request, Service, State, World};
use fleet_protocol::pb::v1;
use fleet_service_spec::{DEFAULT_NAMESPACE, Declared, ServiceName};
use fleet_site_access::nodes;
use fleet_trust::sender::Sender;

use crate::permissions::Receivers;
use crate::questions::{Live, Question};
use crate::{ServicesContext, files, stored, view};

/// Most errors of a file in one message.
const ERRORS_MAX: usize = 20;
/// Most bytes of the id and of the project of a request, which a service keeps.
const ID_BYTES_MAX: usize = 64;

pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

fn refused_file(mut errors: Vec<String>) -> Error {
    if errors.len() > ERRORS_MAX {
        let more = errors.drain(ERRORS_MAX..).count();
        errors.push(format!("and {more} more"));
    }
    invalid(errors.join("\n"))
}

fn named(file: &v1::ServiceFile) -> Named<'_> {
    Named(if file.name.is_empty() { "file" } else { &file.name }, &file.content)
}

fn given(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// Whether a request that reaches only the namespaces `within` reaches `service`.
pub(crate) fn reaches(within: &[String], service: &ServiceName) -> bool {
    within.is_empty() || within.iter().any(|namespace| namespace == service.namespace())
}

fn check_reach(within: &[String], service: &ServiceName) -> Result<(), Error> {
    if reaches(within, service) {
        return Ok(());
    }
    Err(Error::new(ErrorKind::PermissionDenied, format!("namespace `{}` is outside your scope", service.namespace()))
        .with_next_step("Name a namespace of your scope, or ask an administrator for a wider one."))
}

/// The service `wanted` among those that the request reaches.
pub(crate) fn find<'a>(state: &'a State, wanted: &str, within: &[String]) -> Result<&'a Service, Error> {
    if wanted.contains('/') {
        check_reach(within, &wanted.parse::<ServiceName>().map_err(invalid)?)?;
    }
    state.find_among(wanted, |name| reaches(within, name))
}

fn request(id: &str, sender: &Sender, now: Timestamp, is_emergency: bool) -> Result<Request, Error> {
    if id.len() > ID_BYTES_MAX {
        return Err(invalid(format!("the id of a request has at most {ID_BYTES_MAX} bytes")));
    }
    Ok(Request { id: id.to_owned(), by: sender.name.clone(), now, is_emergency, ..Request::default() })
}

/// The project of the file of `asked`, if its `services` are in the default namespace only because it names none.
fn project(asked: &v1::DeployServicesRequest, services: &[(Declared, Digest)]) -> Option<String> {
    let is_default = services.iter().all(|(service, _)| service.name.namespace() == DEFAULT_NAMESPACE);
    let project = given(&asked.project).filter(|_| is_default && asked.namespace.is_empty())?;
    Some(fleet_core::text::cut(project, ID_BYTES_MAX).to_owned())
}

fn last_note(state: &State, service: &ServiceName) -> u64 {
    state.services.get(service).and_then(|service| service.notes.last()).map_or(0, |note| note.number)
}

/// The services that `asked` declares, with the notices about its files.
pub(crate) fn declare(
    asked: &v1::DeployServicesRequest,
    state: &State,
    has_acme: bool,
) -> Result<(Vec<Declared>, Vec<String>), Error> {
    let namespace = given(&asked.namespace);
    namespace.map_or(Ok(()), fleet_service_spec::check_name).map_err(invalid)?;
    let lookup = |name: &str| {
        let name = match namespace {
            _ if name.contains('/') => name.parse()?,
            Some(namespace) => ServiceName::new(namespace, name)?,
            None => match find(state, name, &asked.within) {
                Err(error) if error.kind == ErrorKind::NotFound => ServiceName::new(DEFAULT_NAMESPACE, name)?,
                found => found.map_err(|error| LookupError::Unresolved(error.message))?.name.clone(),
            },
        };
        let current = state.services.get(&name).filter(|_| reaches(&asked.within, &name));
        let current = current.map(|service| Arc::unwrap_or_clone(state.current_spec(service)));
        Ok((name, current))
    };
    let sources = Sources {
        files: asked
            .file
            .iter()
            .filter(|_| asked.merged_files.is_empty())
            .chain(&asked.merged_files)
            .map(named)
            .collect(),
        service: given(&asked.service),
        image: given(&asked.image),
        config: asked.config.as_ref().map(named),
        options: Options {
            namespace: namespace.map(str::to_owned),
            profiles: asked.profiles.clone(),
            has_acme: Some(has_acme),
        },
    };
    let mut given = Given {
        variables: asked.variables.clone().into_iter().collect(),
        files: asked.files.clone().into_iter().collect(),
    };
    sources.declare(&lookup, &mut given).map_err(refused_file)
}

/// Records who has written the versions that `next` has added to `before`.
fn note_author(next: &mut State, before: &State, sender: &Sender) {
    for (name, service) in &mut next.services {
        let last_known =
            before.services.get(name).and_then(|known| known.versions.last()).map_or(0, |last| last.number);
        for version in service.versions.iter_mut().filter(|version| version.number > last_known) {
            version.is_of_team = sender.is_team;
        }
    }
}

impl ServicesContext {
    pub(crate) async fn deploy(
        &self,
        asked: v1::DeployServicesRequest,
        sender: Sender,
    ) -> Result<v1::DeployServicesResponse, Error> {
        if sender.is_deployed_only {
            return Err(Error::new(
                ErrorKind::PermissionDenied,
                "cannot deploy services: your role runs only deployed workflows",
            ));
        }
        let snapshot = self.confirmed().await?;
        let (services, _) = declare(&asked, &snapshot.state, self.acme.is_some())?;
        services.iter().try_for_each(|service| self.check(service, &asked, &sender))?;
        let images = self.look_at_images(&services, &snapshot.state).await;
        let has_reservations = services.iter().any(|service| service.spec.reservations != Default::default());
        let sizes = if has_reservations { self.sizes(&snapshot.state).await? } else { Vec::new() };
        let deploy = |state: &mut State, world: &World| {
            let (services, mut notices) = declare(&asked, state, self.acme.is_some())?;
            notices.extend(images.notices);
            let file = files::kept(&asked, &services, state, self.acme.is_some());
            let receivers = Receivers::of(state, &asked.within);
            let mut checked = Vec::new();
            for service in services {
                self.check(&service, &asked, &sender)?;
                receivers.check(&service.spec)?;
                let digest = stored::digest_of(&service)?;
                checked.push((service, digest));
            }
            let (mut world, mut next) = (world.clone(), state.clone());
            for (node, capacity) in sizes {
                let report = Arc::new(NodeReport { capacity, is_current: true, ..NodeReport::default() });
                world.nodes.entry(node).and_modify(|node| _ = node.report.get_or_insert(report));
            }
            let request = request(&asked.request_id, &sender, world.now, asked.is_emergency)?;
            let request = Request {
                project: project(&asked, &checked),
                takes_over: asked.takes_over,
                file,
                moved_images: images.moved,
                ..request
            };
            let plans = next.deploy(checked, &request, &world)?;
            note_author(&mut next, state, &sender);
            let message = |Planned { name, change, deployment, details }| v1::ServicePlan {
                service: name.to_string(),
                change: change.as_str().to_owned(),
                deployment: deployment.filter(|_| !asked.is_dry_run).unwrap_or(0),
                details,
                last_note: last_note(state, &name),
                version: next.services.get(&name).map_or(0, |service| service.current),
            };
            let response = v1::DeployServicesResponse { services: plans.into_iter().map(message).collect(), notices };
            if !asked.is_dry_run {
                *state = next;
            }
            Ok(response)
        };
        self.command("deploy services", deploy).await
    }

    /// The sizes of the live nodes that have not reported. They do so only once the site has a service.
    async fn sizes(&self, state: &State) -> Result<Vec<(NodeId, fleet_service_spec::Resources)>, Error> {
        let silent =
            self.world(state)?.nodes.into_iter().filter(|(id, node)| node.report.is_none() && self.areas.is_alive(*id));
        let ask = |id| async move { Some((id, self.ask::<Live>(id, &Question::Live).await.ok()?.capacity)) };
        Ok(nodes::each(silent.map(|(id, _)| id).collect(), ask).await.into_iter().flatten().collect())
    }

    /// Checks that `sender` may deploy `service`, and that what it refers to exists.
    fn check(&self, service: &Declared, asked: &v1::DeployServicesRequest, sender: &Sender) -> Result<(), Error> {
        let (name, spec) = (&service.name, &service.spec);
        check_reach(&asked.within, name)?;
        let has_secrets = !spec.secrets.is_empty() || spec.route_secrets().next().is_some();
        if has_secrets && !sender.may_deploy(name.namespace()) {
            let message = format!("cannot deploy {name}: secrets need the right to deploy workflows to its namespace");
            return Err(Error::new(ErrorKind::PermissionDenied, message));
        }
        self.check_start(name, spec, sender.is_team)?;
        service
            .scaling
            .as_ref()
            .map_or(Ok(()), |scaling| self.check_queue(name, scaling, &asked.within, &asked.within_queues))
    }

    pub(crate) async fn control(
        &self,
        asked: v1::ControlServiceRequest,
        sender: Sender,
    ) -> Result<v1::ServicePlan, Error> {
        let control = |state: &mut State, world: &World| {
            let before = find(state, &asked.service, &asked.within)?;
            let name = before.name.clone();
            let count_before = before.count;
            let receivers = Receivers::of(state, &asked.within);
            let (request, last_note) =
                (request(&asked.request_id, &sender, world.now, false)?, last_note(state, &name));
            let (change, deployment) = match (asked.action.as_str(), asked.replicas) {
                ("scale", Some(count)) => ("scale", state.scale(&name, count, &request).map(|()| 0)?),
                ("scale", None) => return Err(invalid("give the number of replicas")),
                ("restart", _) => ("update", state.restart(&name, "restart", &request)?),
                ("rollback", _) => ("update", state.roll_back(&name, &asked.target, &request)?),
                ("promote", _) => ("update", state.promote(&name, &request)?),
                ("remove", _) => ("remove", state.remove(&name, asked.forgets_volumes, &request).map(|()| 0)?),
                _ => return Err(invalid("the action must be scale, restart, rollback, promote or remove")),
            };
            let service = state.find(name.as_str())?;
            if change == "update" || service.count > count_before {
                self.check_start(&name, &state.current_spec(service), service.is_of_team(service.current))?;
                receivers.check(&state.current_spec(service))?;
            }
            let details = match change {
                "scale" => vec![format!("replicas: {}", service.count)],
                "update" => vec![format!("version {}: {}", service.current, state.current_spec(service).summary())],
                _ => Vec::new(),
            };
            let version = if service.is_removed { 0 } else { service.current };
            Ok(v1::ServicePlan {
                service: name.to_string(),
                change: change.to_owned(),
                deployment,
                details,
                last_note,
                version,
            })
        };
        self.command("change a service", control).await
    }

    pub(crate) async fn set_scaling(
        &self,
        asked: v1::SetScalingRequest,
        sender: Sender,
    ) -> Result<v1::SetScalingResponse, Error> {
        let (policies, notices) = match asked.file.as_ref().map(named) {
            Some(file) => file.policies().map_err(refused_file)?,
            None if asked.off.is_empty() => {
                return Err(invalid("give a file with policies, or services whose policy ends"));
            }
            None => Default::default(),
        };
        let set = |state: &mut State, world: &World| {
            let (request, mut names) = (request("", &sender, world.now, false)?, Vec::new());
            let all = policies.into_iter().map(|(name, scaling)| (name, Some(scaling)));
            for (wanted, scaling) in all.chain(asked.off.iter().map(|name| (name.clone(), None))) {
                let service = find(state, &wanted, &asked.within)?;
                let name = service.name.clone();
                if scaling.as_ref().is_some_and(|scaling| scaling.max > service.count) {
                    self.check_start(&name, &state.current_spec(service), service.is_of_team(service.current))?;
                }
                scaling
                    .as_ref()
                    .map_or(Ok(()), |scaling| self.check_queue(&name, scaling, &asked.within, &asked.within_queues))?;
                state.set_policy(&name, scaling, &request)?;
                names.push(name);
            }
            Ok(names)
        };
        let names = self.command("change policies for scaling", set).await?;
        let snapshot = self.local.read()?;
        let services = view::of(self, &snapshot.state, false, |service| names.contains(&service.name))?;
        Ok(v1::SetScalingResponse { services, notices })
    }
}

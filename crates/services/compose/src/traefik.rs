//! Turns the labels with which stacks ask Traefik for routes into ports. Each router becomes one, and one with TLS also gets a
//! redirect.

mod middlewares;
mod rule;

use std::collections::{BTreeMap, BTreeSet};

use fleet_service_spec::web::{PathRule, Web};
use fleet_service_spec::{Port, Protocol, Spec};

pub(crate) use self::middlewares::Middlewares;
use self::middlewares::{Effect, STRICT_TRANSPORT};
use self::rule::Selection;
use crate::deploy::Label;
use crate::ports::PORTS_MAX;
use crate::reader::{Field, Reader};
use crate::service::File;
use crate::web::Front;
use crate::{web, words};

/// The usual names of the public entry points, without `-` and `_`.
const PLAIN_ENTRIES: [&str; 5] = ["web", "http", "insecure", "webinsecure", "80"];
const SECURE_ENTRIES: [&str; 6] = ["websecure", "https", "secure", "websecured", "webs", "443"];

const ROUTERS_MAX: usize = 256;

/// The labels of one router.
#[derive(Default)]
struct Router<'a> {
    rule: Option<(Vec<Selection>, Field<'a>)>,
    has_plain_entry: bool,
    has_secure_entry: bool,
    has_tls: bool,
    has_priority: bool,
    service: Option<String>,
    middlewares: Option<(String, Field<'a>)>,
}

/// The labels of one service of Traefik.
#[derive(Clone, Default)]
struct Backend {
    port: Option<u16>,
    cookie: Option<String>,
}

#[derive(Default)]
struct Labels<'a> {
    routers: BTreeMap<String, Router<'a>>,
    backends: BTreeMap<String, Backend>,
}

/// Adds the routes in the `labels` of the service `name` to `spec`.
pub(crate) fn read(reader: &mut Reader<'_>, labels: &[Label<'_>], (name, file): (&str, &File), spec: &mut Spec) {
    let default_cookie = web::default_cookie(&reader.namespace, name);
    let latest: BTreeMap<String, &Label<'_>> =
        labels.iter().map(|label| (label.0.to_ascii_lowercase(), label)).collect();
    let is_off = is_disabled(labels);

    let mut found = Labels::default();
    for (key, (written, value, field)) in latest.into_iter().filter(|(key, _)| !is_off || !key.starts_with("traefik."))
    {
        match found.take(&key, value.as_deref().unwrap_or_default(), field, &default_cookie) {
            Ok(true) => {}
            Ok(false) => reader.notice(field, format!("the label `{written}` is not applied")),
            Err(problem) => reader.error(field, problem),
        }
    }

    // The route that wins may be in another file.
    for (selections, rule) in found.routers.values().filter_map(|router| router.rule.as_ref()) {
        if selections.iter().any(is_only_by_path) {
            reader
                .notice(rule, "it has no `Host`, so unlike in Traefik, any matching route with a `Host` wins over it");
        }
    }

    let mut routes: Vec<Port> = Vec::new();
    // Those with TLS come first, because a plain one may only lead to them.
    for is_secure in [true, false] {
        for router in found.routers.values().filter(|router| router.is_secure() == is_secure) {
            found.add_routes(reader, router, file, spec, &mut routes);
        }
    }
    for secure in routes.clone().iter().filter(|route| route.web.is_tls()) {
        let mut redirect = web::redirect(secure, file.front.http_port);
        let is_served =
            |host: &String| routes.iter().any(|other| selects(other, file.front.http_port, Some(host), &redirect.web));
        let unserved: Vec<String> = redirect.hosts.iter().filter(|host| !is_served(host)).cloned().collect();
        let has_work = match redirect.hosts.is_empty() {
            true => !routes.iter().any(|other| selects(other, file.front.http_port, None, &redirect.web)),
            false => !unserved.is_empty(),
        };
        redirect.hosts = unserved;
        routes.extend(has_work.then_some(redirect));
    }

    spec.ports.retain(|port| port.published.is_some() || routes.iter().all(|route| route.target != port.target));
    spec.ports.extend(routes);
}

/// Whether `selection` is for some paths of all hosts. Traefik prefers the longer rule, but Fleet the one with a host.
fn is_only_by_path(selection: &Selection) -> bool {
    let is_everything = |path: &PathRule| matches!(path, PathRule::Prefix(prefix) if prefix == "/");
    selection.hosts.is_empty() && !selection.paths.iter().all(is_everything)
}

/// Whether `labels` tell Traefik to ignore their service.
fn is_disabled(labels: &[Label<'_>]) -> bool {
    let last = labels.iter().rfind(|(name, ..)| name.eq_ignore_ascii_case("traefik.enable"));
    last.is_some_and(|(_, value, _)| value.as_deref().map(words::boolean) == Some(Ok(false)))
}

/// Whether `port` is published at `number` for `host`, or for all hosts, with paths of `web`.
fn selects(port: &Port, number: u16, host: Option<&String>, web: &Web) -> bool {
    let has_host = host.map_or(port.hosts.is_empty(), |host| port.hosts.contains(host));
    port.published == Some(number) && has_host && port.web.has_paths_of(web)
}

impl Router<'_> {
    fn is_secure(&self) -> bool {
        self.has_tls || self.has_secure_entry
    }

    fn enter(&mut self, entries: &str) -> Result<(), String> {
        for entry in entries.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            let plain = entry.to_ascii_lowercase().replace(['-', '_'], "");
            self.has_plain_entry |= PLAIN_ENTRIES.contains(&plain.as_str());
            self.has_secure_entry |= SECURE_ENTRIES.contains(&plain.as_str());
        }
        if entries.trim().is_empty() || self.has_plain_entry || self.has_secure_entry {
            return Ok(());
        }
        Err(format!(
            "the entry point `{entries}` may be private, but every node offers a route to all; for that, write `web` or `websecure`"
        ))
    }
}

impl<'a> Labels<'a> {
    /// Takes one label. Returns whether it is applied.
    fn take(&mut self, key: &str, value: &str, field: &Field<'a>, default_cookie: &str) -> Result<bool, String> {
        match key.split('.').collect::<Vec<_>>()[..] {
            ["traefik", "enable"]
            | ["traefik", "docker" | "swarm", "network"]
            | ["traefik", "http", "middlewares", ..] => {}
            ["traefik", "http", "routers", own, ref option @ ..] => {
                if self.routers.len() >= ROUTERS_MAX && !self.routers.contains_key(own) {
                    return Err(format!("a service has at most {ROUTERS_MAX} routers"));
                }
                let router = self.routers.entry(own.to_owned()).or_default();
                match option {
                    ["rule"] => router.rule = Some((rule::parse(value)?, field.clone())),
                    ["priority"] => {
                        router.has_priority = true;
                        return Ok(false);
                    }
                    ["entrypoints"] => router.enter(value)?,
                    ["service"] => router.service = value.split('@').next().map(str::to_ascii_lowercase),
                    ["middlewares"] => router.middlewares = Some((value.to_owned(), field.clone())),
                    ["tls"] => router.has_tls = words::boolean(value) != Ok(false),
                    ["tls", "certresolver"] => router.has_tls = true,
                    ["tls", "options"] if value != "default" => {
                        return Err(
                            "Fleet cannot apply these options, and they may ask for certificates of clients".to_owned()
                        );
                    }
                    _ => return Ok(false),
                }
            }
            ["traefik", "http", "services", own, "loadbalancer", ref option @ ..] => {
                let backend = self.backends.entry(own.to_owned()).or_default();
                match option {
                    ["server", "port"] => backend.port = Some(words::number(1..=u16::MAX)(value)?),
                    ["server", "scheme"] if value != "http" => {
                        return Err("Fleet sends plain HTTP to a replica; publish its port instead".to_owned());
                    }
                    ["sticky"] | ["sticky", "cookie"] | ["sticky", "cookie", "name"] => {
                        backend.cookie =
                            web::cookie(if matches!(value, "" | "{}") { "true" } else { value }, default_cookie)?
                    }
                    ["sticky", "cookie", "httponly" | "secure"] if backend.cookie.is_none() => {
                        backend.cookie = web::cookie("true", default_cookie)?
                    }
                    ["server", "scheme"] | ["sticky", "cookie", "httponly" | "secure"] => {}
                    _ => return Ok(false),
                }
            }
            ["traefik", "tcp" | "udp" | "frontend", ..] => {
                return Err(
                    "Fleet translates only the labels `traefik.http.…` of Traefik 2 and later; publish a port instead"
                        .to_owned(),
                );
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// The port of the replicas for `router`, and their cookie.
    fn backend(&self, router: &Router<'_>, spec: &Spec) -> Option<(u16, Option<String>)> {
        let named = router.service.as_ref().and_then(|name| self.backends.get(name));
        let candidates: Vec<&Backend> = named.map_or_else(|| self.backends.values().collect(), |named| vec![named]);
        let mut targets: BTreeSet<u16> = candidates.iter().filter_map(|backend| backend.port).collect();
        if targets.is_empty() {
            targets = spec.targets();
        }
        let target = targets.first().filter(|_| targets.len() == 1)?;
        Some((*target, candidates.iter().find_map(|backend| backend.cookie.clone())))
    }

    /// Adds the ports for `router` to `routes`.
    fn add_routes(
        &self,
        reader: &mut Reader<'_>,
        router: &Router<'_>,
        file: &File,
        spec: &Spec,
        routes: &mut Vec<Port>,
    ) {
        let has_secure_twin = |selections: &[Selection]| {
            let secure = self.routers.values().filter(|other| other.is_secure() && !router.is_secure());
            secure.filter_map(|other| other.rule.as_ref()).any(|(others, _)| others == selections)
        };
        let is_twin = router.rule.as_ref().is_some_and(|(selections, _)| has_secure_twin(selections));
        let Some(effect) = effect(reader, router, file, is_twin) else { return };
        let Some((selections, rule)) = &router.rule else { return };
        let Some((target, sticky_cookie)) = self.backend(router, spec) else {
            return reader.error(rule, "the route needs exactly one port, in the label `….loadbalancer.server.port`");
        };

        let front = &file.front;
        if !router.is_secure() && only_leads_on(&effect, is_twin, front, routes) {
            return;
        }
        let wants_tls = router.is_secure() || effect.redirects;
        let certificate = front.certificate.clone().filter(|_| wants_tls);
        if let Some(problem) =
            effect.web.users.as_ref().and_then(|_| self.weak_password(selections, wants_tls && certificate.is_none()))
        {
            return reader.error(rule, problem);
        }

        let mut offers =
            vec![(if certificate.is_some() { front.https_port } else { front.http_port }, certificate.clone())];
        if certificate.is_some() && router.has_plain_entry && !router.has_tls && !effect.redirects {
            offers.push((front.http_port, None));
        }

        let how = match (wants_tls, &certificate) {
            (true, None) => "without TLS, because neither the site has `services.acme` nor the file `x-fleet.tls`",
            (true, Some(_)) if front.is_guess => "with TLS, if the site has `services.acme`",
            (true, Some(_)) => "with TLS",
            (false, _) if effect.web.response_headers.get(STRICT_TRANSPORT).is_some_and(|value| !value.is_empty()) => {
                "without TLS, so browsers ignore its HSTS header unless a proxy adds TLS"
            }
            (false, _) => "without TLS",
        };
        reader.notice(rule, format!("every node serves this route at port {}, {how}", offers[0].0));
        for (Selection { hosts, paths }, (number, certificate)) in
            selections.iter().flat_map(|one| offers.iter().map(move |offer| (one.clone(), offer.clone())))
        {
            let web = Web { paths, certificate, sticky_cookie: sticky_cookie.clone(), ..effect.web.clone() };
            let port = Port { target, published: Some(number), is_local: false, protocol: Protocol::Http, hosts, web };
            web::acme_problem(&port)
                .filter(|_| !front.is_guess)
                .into_iter()
                .for_each(|problem| reader.error(rule, problem));
            // The service is refused for that.
            if routes.len() > PORTS_MAX {
                return;
            }
            unite(routes, port);
        }
    }

    /// Why the password of a router with these `selections` would protect less than in Traefik.
    fn weak_password(&self, selections: &[Selection], lacks_tls: bool) -> Option<&'static str> {
        if lacks_tls {
            return Some(
                "its password would travel without TLS; set `services.acme` at the site, or `x-fleet.tls` in the file",
            );
        }
        let has_other_order =
            selections.iter().any(|one| one.hosts.is_empty()) || self.routers.values().any(|one| one.has_priority);
        (has_other_order && self.routers.len() > 1).then_some(
            "another router could get the requests that need its password, because Fleet chooses by host and then by path; \
             give it a `Host`, and remove `priority` from all routers of this service",
        )
    }
}

/// Whether a plain router with this `effect` only leads to the `secure` routes. One that `is_twin` has the rule of one of them.
fn only_leads_on(effect: &Effect, is_twin: bool, front: &Front, secure: &[Port]) -> bool {
    let redirects = effect.redirects || effect.left_out.iter().any(|option| option.starts_with("redirectregex"));
    let skips_password = effect.web.users.is_none() && secure.iter().any(|route| route.web.users.is_some());
    let has_paths = secure.iter().any(|route| !route.web.paths.is_empty());
    // Without a certificate, its twin has its port.
    is_twin && (redirects || skips_password || front.certificate.is_none())
        || redirects && (skips_password || has_paths)
}

/// What the middlewares of `router` do. One that `is_twin` of a router with TLS can do without them, because it then only redirects.
fn effect(reader: &mut Reader<'_>, router: &Router<'_>, file: &File, is_twin: bool) -> Option<Effect> {
    let Some((list, field)) = &router.middlewares else { return Some(Effect::default()) };
    match file.middlewares.effect(list) {
        Ok(effect) => {
            effect
                .left_out
                .iter()
                .for_each(|option| reader.notice(field, format!("the option `{option}` is not applied")));
            if effect.wants_temporary_redirect {
                reader.notice(
                    field,
                    "redirects to HTTPS are always permanent, even without `redirectscheme.permanent=true`",
                );
            }
            Some(effect)
        }
        Err(_) if is_twin => {
            reader.notice(field, "it is not applied: the router with TLS and the same rule gets these requests");
            None
        }
        Err(problem) => {
            reader.error(field, problem);
            None
        }
    }
}

/// Adds `port` to `routes`, or only its host names if one of them differs in nothing else.
fn unite(routes: &mut Vec<Port>, port: Port) {
    let is_alike = |known: &Port| {
        known.hosts.is_empty() == port.hosts.is_empty() && Port { hosts: port.hosts.clone(), ..known.clone() } == port
    };
    let index = routes.iter().position(is_alike).unwrap_or_else(|| {
        routes.push(port.clone());
        routes.len() - 1
    });
    let hosts = &mut routes[index].hosts;
    hosts.extend(port.hosts);
    hosts.sort();
    hosts.dedup();
}

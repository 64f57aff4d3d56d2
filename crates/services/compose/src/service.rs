//! Reads one service of a Compose file. Its modules read the groups of keys.

use std::collections::BTreeSet;

use fleet_service_spec::{
    CheckTimes, Condition, Declared, Dependency, Port, Probe, Protocol, REPLICA_PORTS_MAX, REPLICAS_MAX, ServiceName,
    Spec,
};

use crate::reader::{Field, Map, Reader, Variables};
use crate::storage::Declarations;
use crate::traefik::Middlewares;
use crate::web::Front;
use crate::{deploy, extension, ports, program, storage, templates, traefik, web, words};

/// Most ports of a global service. It may get the most replicas that a service can have.
const GLOBAL_PORTS_MAX: usize = (REPLICA_PORTS_MAX / REPLICAS_MAX) as usize;

/// What the services of a file share.
pub(crate) struct File {
    pub(crate) namespace: String,
    pub(crate) service_names: BTreeSet<String>,
    pub(crate) declarations: Declarations,
    pub(crate) front: Front,
    pub(crate) middlewares: Middlewares,
}

/// The service `name`; `None` if it has no valid name or none of the `profiles`. It adds the further names that it gives to
/// other services to `links`.
pub(crate) fn read(
    reader: &mut Reader<'_>,
    file: &File,
    name: &str,
    field: &Field<'_>,
    profiles: &[String],
    links: &mut Vec<(String, String)>,
) -> Option<Declared> {
    let mut map = reader.map(field);
    if let Some(profile) = missing_profile(reader, &mut map, profiles) {
        reader.notice(field, format!("it is left out, because its profile `{profile}` is not selected"));
        return None;
    }
    let name = ServiceName::new(&file.namespace, name).map_err(|problem| reader.error(field, problem)).ok()?;
    let mut spec = Spec { program: program::read(reader, field, &mut map), ..Spec::default() };
    environment(reader, &mut map, &mut spec);
    spec.working_dir = reader.get(&mut map, "working_dir", storage::absolute);
    spec.stop_signal = reader.get(&mut map, "stop_signal", signal);
    spec.stop_grace_ms = reader.get(&mut map, "stop_grace_period", words::duration);
    reader.section(&mut map, "healthcheck", |reader, check| health_check(reader, field, check, &mut spec));
    spec.aliases = aliases(reader, &mut map);
    storage::read(reader, &mut map, &file.declarations, &mut spec);
    let mut labels = reader.pairs(&mut map, "labels");
    let replicas = deploy::read(reader, &mut map, &mut spec, &mut labels);
    let declared_protocols = ports::read(reader, &mut map, &mut spec);
    traefik::read(reader, &labels, (name.short(), file), &mut spec);
    ports::recognize_http(&mut spec, &declared_protocols);
    let mut own = map.take("x-fleet").map(|field| reader.map(&field)).unwrap_or_default();
    let scaling = extension::read(reader, &mut own, &mut spec, &declared_protocols);
    web::read(reader, field, &mut own, (name.short(), &file.front), &mut spec);
    reader.finish(own);

    let depends_on = dependencies(reader, &mut map, &file.namespace, links);
    reader.get(&mut map, "network_mode", |mode| match mode {
        "bridge" | "default" => Ok(()),
        _ => {
            Err("each replica has a network of its own; publish its ports, and call other services by name".to_owned())
        }
    });
    if spec.environment.values().any(|value| {
        value.split(|sign: char| !sign.is_ascii_alphanumeric() && sign != '.').any(|word| word.starts_with("tasks."))
    }) {
        reader.notice(field, "`tasks.NAME` has one address, that of the balancer, and not that of each replica");
    }
    if let Some(field) = map.take("privileged").filter(|field| reader.parse(field, words::boolean) == Some(true)) {
        reader.error(&field, "Fleet runs no privileged containers; add what it needs with `cap_add`");
    }
    reader.notice_of(&mut map, "logging", "it is not applied: each node keeps 100 MB of a service's output");
    reader.finish(map);
    if let Some(problem) = contradiction(&spec, replicas) {
        reader.error(field, problem);
    }
    storage::notices(&spec, replicas.max(scaling.as_ref().map(|scaling| scaling.max)))
        .into_iter()
        .chain(storage::owner_notices(&spec))
        .for_each(|notice| reader.notice(field, notice));
    let is_always_new = spec.container().is_some_and(|container| container.is_moving());
    Some(Declared {
        name,
        spec,
        replicas,
        scaling,
        depends_on,
        is_always_new,
        file_services: file.service_names.clone(),
    })
}

/// The first profile of the service in `map`, if it has none of the `selected` ones.
pub(crate) fn missing_profile(reader: &mut Reader<'_>, map: &mut Map<'_>, selected: &[String]) -> Option<String> {
    let own = reader.texts(map, "profiles");
    own.first().filter(|_| !own.iter().any(|profile| selected.contains(profile))).cloned()
}

/// Why the settings of a service cannot work together.
fn contradiction(spec: &Spec, replicas: Option<u32>) -> Option<String> {
    let probes_port = spec.check.as_ref().is_some_and(|check| matches!(check.probe, Probe::Tcp | Probe::Http(_)));
    if spec.ports.len() > ports::PORTS_MAX {
        return Some(format!("a service has at most {} ports and routes", ports::PORTS_MAX));
    }
    for (index, port) in spec.ports.iter().enumerate() {
        let collides = |other: &Port| other.published == port.published && !other.can_share(port);
        if let Some(number) = port.published.filter(|_| spec.ports[..index].iter().any(collides)) {
            return Some(format!("it publishes port {number} twice"));
        }
    }

    let problem = match () {
        () if spec.is_exclusive && (spec.placement.is_global || replicas > Some(1)) => {
            "an exclusive service has one replica"
        }
        () if spec.is_exclusive && spec.update.stops_first == Some(false) => "an exclusive service cannot start first",
        () if spec.is_exclusive && spec.stop_grace_ms > Some(10_000) => {
            "an exclusive replica ends with its lease, so its `stop_grace_period` is at most 10s"
        }
        () if spec.placement.is_global && spec.targets().len() > GLOBAL_PORTS_MAX => {
            return Some(format!("a global service has at most {GLOBAL_PORTS_MAX} ports"));
        }
        () if spec.placement.is_global && replicas.is_some() => "a global service has no number of replicas",
        () if spec.update.canary.is_some() && spec.stops_first() => return Some(canary_obstacle(spec)),
        () if spec.ports.iter().any(|port| !port.web.is_plain() && port.protocol != Protocol::Http) => {
            "its rules for HTTP need `protocol: http`"
        }
        () if probes_port && spec.ports.is_empty() => "its check needs a port in `ports` or `expose`",
        () if spec.container().is_none() && !spec.ports.is_empty() && spec.environment.contains_key("PORT") => {
            "Fleet sets `PORT` for a process, because several replicas can share a node; remove it from `environment`"
        }
        () => return None,
    };
    Some(problem.to_owned())
}

/// Why `spec`, which stops first, cannot have a canary.
fn canary_obstacle(spec: &Spec) -> String {
    let cause = match spec.volumes().next() {
        _ if spec.is_exclusive => "the service cannot be exclusive".to_owned(),
        Some(volume) => format!(
            "both would use the volume `{volume}` at once; if that is safe, set `deploy.update_config.order: start-first`"
        ),
        None => "`deploy.update_config.order` cannot be `stop-first`".to_owned(),
    };
    format!("a canary runs beside the previous version, so {cause}")
}

/// Reads `env_file` and `environment`. The files can use the variables of the latter, which replace theirs.
fn environment(reader: &mut Reader<'_>, map: &mut Map<'_>, spec: &mut Spec) {
    let unset = variables(reader, map, "environment", spec);
    let mut of_files = Variables::new();
    for item in reader.items(map, "env_file") {
        of_files = env_file(reader, &item, &spec.environment, of_files);
    }

    of_files.retain(|name, _| !unset.contains(name));
    of_files.append(&mut spec.environment);
    spec.environment = of_files;
}

/// The `earlier` variables with those of the env file that `item` names.
fn env_file(reader: &mut Reader<'_>, item: &Field<'_>, preferred: &Variables, mut earlier: Variables) -> Variables {
    let mut long = if item.is_map() { reader.map(item) } else { Map::default() };
    let path = reader.get(&mut long, "path", words::text).or_else(|| reader.text(item)).unwrap_or_default();
    let is_required = reader.get(&mut long, "required", words::boolean).unwrap_or(true);
    let is_raw = reader.get(&mut long, "format", words::one_of(&[("raw", ())])).is_some();
    reader.finish(long);
    if !is_raw {
        return reader.variables_in(item, &path, is_required, preferred, earlier);
    }

    let text = reader.file(item, &path, is_required).unwrap_or_default();
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim_start);
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (name, value) = line.split_once('=').map_or((line, None), |(name, value)| (name, Some(value.to_owned())));
        if name.is_empty() || name.contains(char::is_whitespace) {
            reader.error(item, format!("`{path}` has a line that is not NAME=VALUE"));
        }
        earlier.extend(value.or_else(|| reader.variable(name)).map(|value| (name.to_owned(), value)));
    }
    earlier
}

/// Adds the variables at `key` to `spec`. Returns the names that have no value.
pub(crate) fn variables(reader: &mut Reader<'_>, map: &mut Map<'_>, key: &'static str, spec: &mut Spec) -> Vec<String> {
    let mut unset = Vec::new();
    for (name, value, field) in reader.pairs(map, key) {
        match value.or_else(|| reader.variable(&name)).map(|value| templates::resolve(&value, &reader.namespace)) {
            _ if name.is_empty() || name.contains(['=', '*']) || name.contains(char::is_whitespace) => {
                reader.error(&field, "expected NAME=VALUE, with a name without spaces");
            }
            Some(Ok(value)) => {
                unset.retain(|known| *known != name);
                spec.environment.insert(name, value);
            }
            Some(Err(problem)) => reader.error(&field, problem),
            None => {
                reader.notice(&field, format!("the variable `{name}` has no value, so the service does not get it"));
                spec.environment.remove(&name);
                unset.push(name);
            }
        }
    }
    unset
}

fn signal(text: &str) -> Result<String, String> {
    const NAMES: [&str; 8] = ["TERM", "INT", "QUIT", "HUP", "KILL", "USR1", "USR2", "WINCH"];
    let name = text.to_ascii_uppercase();
    let name = name.strip_prefix("SIG").unwrap_or(&name);
    NAMES
        .contains(&name)
        .then(|| format!("SIG{name}"))
        .ok_or_else(|| format!("expected one of SIG{}", NAMES.join(", SIG")))
}

/// Reads a check with the keys of Docker into `spec`. Without `test`, it adjusts the check of the image.
pub(crate) fn health_check(reader: &mut Reader<'_>, owner: &Field<'_>, map: &mut Map<'_>, spec: &mut Spec) {
    let times = CheckTimes {
        interval_ms: reader.get(map, "interval", words::duration).unwrap_or_default(),
        timeout_ms: reader.get(map, "timeout", words::duration).unwrap_or_default(),
        retries: reader.get(map, "retries", words::number(0..=10_000)).unwrap_or_default(),
        start_period_ms: reader.get(map, "start_period", words::duration).unwrap_or_default(),
    };
    reader.notice_of(map, "start_interval", "it is not applied: a starting replica is checked at least every second");

    let is_disabled = reader.get(map, "disable", words::boolean) == Some(true);
    let test = map.take("test");
    let mut command: Vec<String> =
        test.iter().flat_map(Reader::items_of).filter_map(|item| reader.text(&item)).collect();
    if test.as_ref().is_some_and(|test| !test.is_list()) {
        command.insert(0, "CMD-SHELL".to_owned());
    }

    let probe = if is_disabled { Some(Probe::Running) } else { Probe::of_test(&command) };
    if probe.is_none() && (test.is_some() || spec.container().is_none()) {
        reader.error(
            test.as_ref().unwrap_or(owner),
            "a check needs `test`: a command, `[CMD, …]`, `[CMD-SHELL, LINE]` or `[NONE]`",
        );
    }
    spec.check_times = Some(times).filter(|_| probe.is_none());
    spec.check = probe.map(|probe| times.of(probe));
}

/// The further names of a service, from `container_name` and its networks.
fn aliases(reader: &mut Reader<'_>, map: &mut Map<'_>) -> Vec<String> {
    let name = |text: &str| fleet_service_spec::check_name(text).map(|()| text.to_owned()).map_err(String::from);
    let mut aliases = Vec::new();
    if let Some(field) = map.take("container_name") {
        reader.notice(&field, "it is only a further name of the service, because each replica has its own");
        aliases.extend(reader.parse(&field, name));
    }
    for networks in reader.items(map, "networks").into_iter().filter(Field::is_map) {
        for (_, network) in reader.entries(&networks) {
            let mut network = reader.map(&network);
            aliases.extend(reader.items(&mut network, "aliases").iter().filter_map(|item| reader.parse(item, name)));
            for key in ["ipv4_address", "ipv6_address"] {
                reader.notice_of(&mut network, key, "it is not applied: other services must call this one by its name");
            }
            network.skip("priority");
            reader.finish(network);
        }
    }
    aliases
}

/// Reads `depends_on` and `links`.
fn dependencies(
    reader: &mut Reader<'_>,
    map: &mut Map<'_>,
    namespace: &str,
    links: &mut Vec<(String, String)>,
) -> Vec<Dependency> {
    const CONDITIONS: &[(&str, Condition)] = &[
        ("service_started", Condition::Deployed),
        ("service_healthy", Condition::Deployed),
        ("service_completed_successfully", Condition::Exited),
    ];
    let mut named = Vec::new();
    for item in reader.items(map, "links") {
        let Some(text) = reader.text(&item) else { continue };
        let (name, alias) = text.split_once(':').unwrap_or((&text, &text));
        fleet_service_spec::check_name(alias).unwrap_or_else(|problem| reader.error(&item, problem));
        links.extend((name != alias).then(|| (name.to_owned(), alias.to_owned())));
        named.push((name.to_owned(), Condition::Deployed, item));
    }
    for item in reader.items(map, "depends_on") {
        if !item.is_map() {
            named.extend(reader.text(&item).map(|name| (name, Condition::Deployed, item)));
            continue;
        }
        for (name, field) in reader.entries(&item) {
            let mut long = reader.map(&field);
            let condition =
                reader.get(&mut long, "condition", words::one_of(CONDITIONS)).unwrap_or(Condition::Deployed);
            let is_required = reader.get(&mut long, "required", words::boolean).unwrap_or(true);
            reader.notice_of(&mut long, "restart", "it is not applied: a service does not restart with its dependency");
            reader.finish(long);
            named.push((name, if is_required { condition } else { Condition::Ended }, field));
        }
    }

    let mut dependencies: Vec<Dependency> = Vec::new();
    for (name, condition, field) in named {
        let Ok(service) = ServiceName::new(namespace, &name).map_err(|problem| reader.error(&field, problem)) else {
            continue;
        };
        dependencies.retain(|known| known.service != service);
        dependencies.push(Dependency { service, condition, pause_ms: 0 });
    }
    dependencies
}

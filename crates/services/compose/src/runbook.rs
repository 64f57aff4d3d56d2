//! Reads the files of the container runbook: `deployment-config.json`, `deployment-manifest.json` and `scaling-policies.json`.
//!
//! Its scripts update a service that exists, and leave its ports and volumes alone. So these files amend the current version,
//! while a Compose file replaces it.

use std::collections::BTreeSet;

use fleet_service_spec::{
    Condition, Container, Declared, Dependency, InvalidName, Program, REPLICAS_MAX, Scaling, ScalingRule, ServiceName,
    Spec,
};

use crate::reader::{Field, Map, Reader};
use crate::{Outcome, deploy, extension, program, service, words};

/// The key by which a manifest is recognized.
const MANIFEST_KEY: &str = "deployment_order";
/// The keys of an entry by which the two other files are recognized.
const POLICY_KEYS: &[&str] = &["min_replicas", "max_replicas", "scale_up_threshold", "min", "max"];
const CONFIG_KEYS: &[&str] =
    &["replicas", "rolling_update_config", "health_check_config", "environment_variables", "resource_limits"];

/// Finds a service by the name in a file. Returns its whole name and, if it exists, its current version.
pub type Lookup<'a> = &'a dyn Fn(&str) -> Result<(ServiceName, Option<Spec>), LookupError>;

/// Why a name in a file stands for no service.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LookupError {
    /// It is not valid.
    #[error(transparent)]
    Name(#[from] InvalidName),
    /// The site cannot tell which service it means, for this reason.
    #[error("{0}")]
    Unresolved(String),
}

/// The message, for callers that only show it.
impl From<LookupError> for String {
    fn from(error: LookupError) -> Self {
        error.to_string()
    }
}

/// The kinds of files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Compose,
    Manifest,
    Config,
    Policies,
}

/// The service `name` as it runs, with a new `image`.
pub(crate) fn amended(name: &str, image: Option<&str>, lookup: Lookup<'_>) -> Result<Declared, String> {
    let (name, current) = lookup(name)?;
    let Some(image) = image.map(program::image).transpose()? else {
        let spec = current.ok_or_else(|| format!("service {name} does not exist, so it needs an image"))?;
        return Ok(Declared {
            name,
            spec,
            replicas: None,
            scaling: None,
            depends_on: Vec::new(),
            is_always_new: false,
            file_services: BTreeSet::new(),
        });
    };
    let program = Program::Container(Box::default());
    let mut spec = current.unwrap_or(Spec { program, ..Spec::default() });
    let Program::Container(container) = &mut spec.program else {
        return Err(format!("{name} is a process, and has no image"));
    };
    **container = Container { image, ..std::mem::take(container) };
    Ok(Declared {
        name,
        spec,
        replicas: None,
        scaling: None,
        depends_on: Vec::new(),
        is_always_new: true,
        file_services: BTreeSet::new(),
    })
}

/// Applies a `deployment-config.json` to those of `services` that it names. `must_name` makes it an error if it lacks one.
///
/// # Errors
/// All errors in their entries.
pub fn configure(file: &[u8], services: &mut [Declared], must_name: bool) -> Outcome<()> {
    Reader::read(file, |reader, root| {
        let entries = reader.entries(root);
        for service in services {
            let names = [service.name.as_str(), service.name.short()];
            match entries.iter().find(|(name, _)| names.contains(&name.as_str())) {
                Some((_, field)) => {
                    let map = reader.map(field);
                    amend(reader, field, map, service);
                }
                None if must_name => {
                    reader.error(root, format!("the file has no entry for `{}`", service.name.short()))
                }
                None => reader.notice(root, format!("the file has no entry for `{}`", service.name.short())),
            }
        }
    })
}

/// Reads the settings of one service, which both files can have.
fn amend<'a>(reader: &mut Reader<'_>, field: &Field<'a>, mut map: Map<'a>, service: &mut Declared) {
    let spec = &mut service.spec;
    service.replicas = reader.get(&mut map, "replicas", words::number(0..=REPLICAS_MAX)).or(service.replicas);
    service::variables(reader, &mut map, "environment_variables", spec);
    reader.section(&mut map, "rolling_update_config", |reader, own| {
        let update = &mut spec.update;
        update.parallelism =
            reader.get(own, "update_parallelism", words::number(0..=u32::MAX)).unwrap_or(update.parallelism);
        update.delay_ms = reader.get(own, "update_delay", words::duration).unwrap_or(update.delay_ms);
        update.watch_ms = reader.get(own, "update_monitor", words::duration).unwrap_or(update.watch_ms);
        update.rolls_back =
            reader.get(own, "update_failure_action", words::one_of(deploy::ROLLS_BACK)).unwrap_or(update.rolls_back);
    });
    spec.update.rolls_back = reader.get(&mut map, "rollback_enabled", words::boolean).unwrap_or(spec.update.rolls_back);
    reader.section(&mut map, "health_check_config", |reader, own| service::health_check(reader, field, own, spec));
    reader.section(&mut map, "resource_limits", |reader, own| {
        let (limits, reserved) = (&mut spec.limits, &mut spec.reservations);
        limits.millicores = reader.get(own, "cpu_limit", words::processors).unwrap_or(limits.millicores);
        limits.memory_bytes = reader.get(own, "memory_limit", words::memory).unwrap_or(limits.memory_bytes);
        reserved.millicores = reader.get(own, "cpu_reservation", words::processors).unwrap_or(reserved.millicores);
        reserved.memory_bytes = reader.get(own, "memory_reservation", words::memory).unwrap_or(reserved.memory_bytes);
    });
    reader.notice_of(
        &mut map,
        "max_rollback_attempts",
        "it is not applied: a rollback that fails pauses, and opens an incident",
    );
    reader.finish(map);
}

/// Reads a `deployment-manifest.json`. Each service waits for the one before it. `configure` amends each service before the
/// manifest does.
///
/// # Errors
/// All errors of the file.
pub fn read_manifest(
    file: &[u8],
    lookup: Lookup<'_>,
    configure: &mut dyn FnMut(&mut Declared),
) -> Outcome<Vec<Declared>> {
    Reader::read(file, |reader, root| {
        let mut top = reader.map(root);
        let pause_ms = reader.get(&mut top, "deployment_delay", seconds).unwrap_or_default();
        let goes_on = reader.get(&mut top, "continue_on_failure", words::boolean).unwrap_or(false);
        let condition = if goes_on { Condition::Ended } else { Condition::Deployed };
        let mut entries = top.take("services").map(|field| reader.entries(&field)).unwrap_or_default();
        let mut order: Vec<_> = reader
            .items(&mut top, MANIFEST_KEY)
            .into_iter()
            .filter_map(|item| Some((reader.text(&item)?, item)))
            .collect();
        if order.is_empty() {
            order.clone_from(&entries);
        }
        let mut services: Vec<Declared> = Vec::new();
        for (name, item) in order {
            let Some(position) = entries.iter().position(|(known, _)| *known == name) else {
                reader.error(&item, format!("`services` lacks `{name}`, or the order has it twice"));
                continue;
            };
            let field = entries.remove(position).1;
            let mut map = reader.map(&field);
            let image = reader.get(&mut map, "image_tag", words::text).ok_or_else(|| "it needs `image_tag`".to_owned());
            let found = image.and_then(|image| amended(&name, Some(&image), lookup));
            let Ok(mut service) = found.map_err(|problem| reader.error(&field, problem)) else { continue };
            configure(&mut service);
            amend(reader, &field, map, &mut service);
            service.depends_on.extend(services.last().map(|last| Dependency {
                service: last.name.clone(),
                condition,
                pause_ms,
            }));
            services.push(service);
        }
        entries
            .iter()
            .for_each(|(_, field)| reader.notice(field, format!("it is left out, because `{MANIFEST_KEY}` lacks it")));
        if services.is_empty() && reader.error_count() == 0 {
            reader.error(root, "the file has no `services`");
        }
        reader.finish(top);
        services
    })
}

/// The kind of `file`. One that fits none counts as a Compose file, whose reader names its errors.
pub(crate) fn kind_of(file: &[u8]) -> Kind {
    let found = Reader::read(file, |reader, root| {
        let mut keys = |field: &Field<'_>| Vec::from_iter(reader.entries(field).into_iter().map(|(key, _)| key));
        let top = keys(root);
        if top.iter().any(|key| key == MANIFEST_KEY) {
            return Kind::Manifest;
        }
        if top.iter().any(|key| key == "services") {
            return Kind::Compose;
        }
        let first = reader.entries(root).into_iter().next();
        let inner = first.map(|(_, field)| reader.entries(&field)).unwrap_or_default();
        let has = |known: &[&str]| inner.iter().any(|(key, _)| known.contains(&key.as_str()));
        match (has(POLICY_KEYS), has(CONFIG_KEYS)) {
            (true, _) => Kind::Policies,
            (_, true) => Kind::Config,
            _ => Kind::Compose,
        }
    });
    found.map_or(Kind::Compose, |(kind, _)| kind)
}

/// Checks all entries of a `deployment-config.json`, and returns their names.
pub(crate) fn check_config(file: &[u8], lookup: Lookup<'_>) -> Outcome<Vec<String>> {
    Reader::read(file, |reader, root| {
        let entries = reader.entries(root);
        let check = |(name, field): (String, Field<'_>)| {
            match amended(&name, Some("image"), lookup) {
                Ok(mut service) => {
                    let map = reader.map(&field);
                    amend(reader, &field, map, &mut service);
                }
                Err(problem) => reader.error(&field, problem),
            }
            name
        };
        entries.into_iter().map(check).collect()
    })
}

fn seconds(text: &str) -> Result<u64, String> {
    words::number(0.0..=604_800.0_f64)(text).map(|seconds| (seconds * 1_000.0) as u64)
}

/// Reads policies by the name of their service. Each has the runbook's keys, or those of `x-fleet.autoscale`.
///
/// # Errors
/// All errors of the file.
pub fn read_policies(file: &[u8]) -> Outcome<Vec<(String, Scaling)>> {
    Reader::read(file, |reader, root| {
        let entries = reader.entries(root);
        if entries.is_empty() {
            reader.error(root, "the file has no policy");
        }
        let policy = |(name, field): (String, Field<'_>)| {
            let has_thresholds = reader.entries(&field).iter().any(|(key, _)| key.contains('_'));
            let mut map = reader.map(&field);
            let scaling =
                if has_thresholds { thresholds(reader, &mut map) } else { extension::targets(reader, &mut map) };
            reader.finish(map);
            scaling.check().unwrap_or_else(|problem| reader.error(&field, problem));
            (name, scaling)
        };
        entries.into_iter().map(policy).collect()
    })
}

fn thresholds(reader: &mut Reader<'_>, map: &mut Map<'_>) -> Scaling {
    for key in ["target_cpu_utilization", "target_memory_utilization"] {
        reader.notice_of(map, key, "it is not applied: as in the runbook, only the thresholds decide");
    }
    let mut count = |key, default| reader.get(map, key, words::number(0..=REPLICAS_MAX)).unwrap_or(default);
    let (min, max) = (count("min_replicas", 1), count("max_replicas", 10));
    let (up_step, down_step) = (count("scale_up_step", 1), count("scale_down_step", 1));
    let mut percent = |key, default| reader.get(map, key, words::number(0.0..=10_000.0)).unwrap_or(default);
    let rule = ScalingRule::Thresholds {
        up: percent("scale_up_threshold", 85.0),
        down: percent("scale_down_threshold", 30.0),
        up_step,
        down_step,
    };
    Scaling {
        min,
        max,
        cooldown_ms: reader.get(map, "cooldown_period", seconds).unwrap_or(extension::COOLDOWN_MS),
        rule,
    }
}

//! Reads the files that declare services: Compose files, and the three JSON files of the container runbook. Pure.
//!
//! Invariant: every key is applied, gets a notice, or is refused, each with its line. A key gets only a notice if the service
//! does what its author meant without it.

mod deploy;
mod extension;
mod folders;
mod interpolation;
mod merging;
mod names;
mod ports;
mod program;
mod reader;
pub mod runbook;
mod service;
mod sources;
mod storage;
mod templates;
mod traefik;
mod volumes;
mod web;
mod words;

use std::collections::{BTreeMap, BTreeSet};
use std::{fmt, io};

use fleet_service_spec::{Condition, DEFAULT_NAMESPACE, Declared, Probe, Restart, check_name};

pub use fleet_service_spec::SECOND_WRITER;
use reader::{Field, Reader};
pub use sources::{Checked, Named, Sources};
pub use words::{memory, processors};

/// The file with variables beside a Compose file.
pub const VARIABLES_FILE: &str = ".env";

/// What a file can refer to.
pub trait Surroundings {
    /// The value of a variable of the person who deploys.
    fn variable(&mut self, name: &str) -> Option<String>;

    /// The text of a file, by its path as the Compose file writes it. `None` if it does not exist.
    ///
    /// A path with a final `/` asks for a folder. Its text has the paths of the files below it, one in each line. It is empty if
    /// nothing is at that path, and `None` if a file is.
    ///
    /// # Errors
    /// If it exists, but cannot be read.
    fn file(&mut self, path: &str) -> io::Result<Option<String>>;
}

/// Surroundings that were collected elsewhere and sent with a file.
#[derive(Clone, Debug, Default)]
pub struct Given {
    /// The variables.
    pub variables: BTreeMap<String, String>,
    /// The files.
    pub files: BTreeMap<String, String>,
}

impl Surroundings for Given {
    fn variable(&mut self, name: &str) -> Option<String> {
        self.variables.get(name).cloned()
    }

    fn file(&mut self, path: &str) -> io::Result<Option<String>> {
        Ok(self.files.get(path).cloned())
    }
}

/// A notice or an error.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    /// Its line, from 1.
    pub line: u32,
    /// The key and what is the matter with it.
    pub message: String,
    /// Its file, unless that is the first one.
    pub file: Option<String>,
}

impl Problem {
    fn at(line: u32, message: String) -> Self {
        Self { line, message, file: None }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.message)
    }
}

/// The content of a valid file with its notices, or its errors. Both are in the order of their lines.
pub type Outcome<Content> = Result<(Content, Vec<Problem>), Vec<Problem>>;

/// The choices of the person who deploys.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The namespace. Without it, the `name` of the file applies.
    pub namespace: Option<String>,
    /// The profiles whose services are deployed too.
    pub profiles: Vec<String>,
    /// Whether the site has an authority for certificates; `None` if that is unknown.
    pub has_acme: Option<bool>,
}

/// Reads a Compose file. Each service comes after those that it depends on.
///
/// # Errors
/// All errors of the file.
pub fn read(file: &[u8], options: &Options, surroundings: &mut dyn Surroundings) -> Outcome<Vec<Declared>> {
    read_merged(&[Named("", file)], options, surroundings)
}

/// The same for several `files`, of which each changes the earlier ones.
fn read_merged(files: &[Named<'_>], options: &Options, surroundings: &mut dyn Surroundings) -> Outcome<Vec<Declared>> {
    let mut reader = Reader::new(Some(surroundings));
    let tree = merging::project(&mut reader, files);
    reader.conclude(tree, |reader, root| {
        let mut top = reader.map(root);
        let named = top
            .take("name")
            .and_then(|field| reader.parse(&field, |name| Ok(check_name(name).map(|()| name.to_owned())?)));
        let mut variable = |name| reader.variable(name).filter(|value| !value.is_empty());
        let (project, listed) = (variable("COMPOSE_PROJECT_NAME"), variable("COMPOSE_PROFILES"));
        let listed = listed.filter(|_| options.profiles.is_empty());
        let listed = listed.iter().flat_map(|list| list.split(',')).map(|profile| profile.trim().to_owned());
        let profiles: Vec<String> = listed.chain(options.profiles.iter().cloned()).collect();
        let namespace = options.namespace.clone().or(project).or(named).unwrap_or_else(|| DEFAULT_NAMESPACE.to_owned());
        reader.set_default("COMPOSE_PROJECT_NAME", &namespace);
        reader.namespace.clone_from(&namespace);
        top.skip("version");
        names::read_networks(reader, &mut top);
        let declarations = storage::Declarations::read(reader, &mut top);
        let front = web::Front::read(reader, &mut top, options);
        let declared = top.take("services").map(|field| reader.entries(&field)).unwrap_or_default();
        reader.may_be_stack =
            reader.quietly(|reader| declared.iter().any(|(_, field)| reader.map(field).take("deploy").is_some()));
        let middlewares = reader.quietly(|reader| traefik::Middlewares::of(reader, &declared, &profiles));
        let service_names = declared.iter().map(|(name, _)| name.clone()).collect();
        let file = service::File { namespace, service_names, declarations, front, middlewares };

        let mut services = Vec::new();
        let mut links = Vec::new();
        let mut left_out = BTreeSet::new();
        if declared.is_empty() {
            reader.error(root, "the file has no `services`");
        }
        for (name, field) in declared {
            match service::read(reader, &file, &name, &field, &profiles, &mut links) {
                Some(service) => services.push((service, field)),
                None => drop(left_out.insert(name)),
            }
        }
        if services.is_empty() && reader.error_count() == 0 {
            reader.error(root, "every service has a profile that is not selected");
        }
        reader.finish(top);
        for (linked, alias) in links {
            let found = services.iter_mut().find(|(service, _)| service.name.short() == linked);
            let aliases = found.map(|(service, _)| &mut service.spec.aliases);
            aliases
                .filter(|aliases| !aliases.contains(&alias))
                .into_iter()
                .for_each(|aliases| aliases.push(alias.clone()));
        }
        folders::check_sharing(reader, root);
        names::check(reader, &services);
        mark_tasks(reader, &mut services);
        for (service, field) in &services {
            if let Some(notice) = deploy::restart_notice(&service.spec) {
                reader.notice(field, notice);
            }
        }
        in_order(reader, services, &left_out)
    })
}

/// The value of the variable `name` of the person who deploys, or else in [`VARIABLES_FILE`].
pub fn variable(name: &str, surroundings: &mut dyn Surroundings) -> Option<String> {
    Reader::new(Some(surroundings)).variable(name)
}

/// Marks the services for whose end another one waits.
fn mark_tasks(reader: &mut Reader<'_>, services: &mut [(Declared, Field<'_>)]) {
    let dependencies = services.iter().flat_map(|(service, _)| &service.depends_on);
    let tasks: BTreeSet<_> =
        dependencies.filter(|one| one.condition == Condition::Exited).map(|one| one.service.clone()).collect();
    for (service, field) in services.iter_mut().filter(|(service, _)| tasks.contains(&service.name)) {
        service.spec.is_task = true;
        if service.spec.check.as_ref().is_some_and(|check| check.probe != Probe::Running) {
            reader.notice(field, "another service waits for its end, so its health check is not applied");
        }
        if service.spec.restart.after_success {
            reader.notice(field, "another service waits for its end, so it has `restart: \"no\"`");
            service.spec.restart = Restart { after_success: false, failures_max: Some(0), ..service.spec.restart };
        }
    }
}

/// `services`, each after its dependencies. Those that are `left_out` were declared, but have errors or another profile.
fn in_order(
    reader: &mut Reader<'_>,
    mut waiting: Vec<(Declared, Field<'_>)>,
    left_out: &BTreeSet<String>,
) -> Vec<Declared> {
    let names: BTreeSet<_> = waiting.iter().map(|(service, _)| service.name.clone()).collect();
    for (service, field) in &waiting {
        let missing = service.depends_on.iter().map(|one| &one.service).filter(|name| !names.contains(name));
        for name in missing.filter(|name| !left_out.contains(name.short())) {
            reader.error(field, format!("it depends on `{}`, which the file does not have", name.short()));
        }
    }
    let mut ordered: Vec<Declared> = Vec::new();
    while let Some((_, first)) = waiting.first() {
        let is_waiting = |name| waiting.iter().any(|(other, _)| other.name == name);
        match waiting
            .iter()
            .position(|(service, _)| !service.depends_on.iter().any(|one| is_waiting(one.service.clone())))
        {
            Some(ready) => ordered.push(waiting.remove(ready).0),
            None => {
                reader.error(first, "its `depends_on` leads into a circle");
                break;
            }
        }
    }
    ordered
}

//! Combines the files and names of one request, and tells the kinds of files apart.

use fleet_service_spec::{DEFAULT_NAMESPACE, Declared, Scaling, ServiceName};

use crate::runbook::{self, Lookup};
use crate::{Options, Outcome, Problem, Surroundings};

/// Most files that are merged.
const FILES_MAX: usize = 16;

/// A file with the name that messages use.
#[derive(Clone, Copy, Debug)]
pub struct Named<'a>(pub &'a str, pub &'a [u8]);

/// Everything that declares the services of one deployment.
#[derive(Clone, Debug, Default)]
pub struct Sources<'a> {
    /// A manifest, or Compose files of which each changes the earlier ones.
    pub files: Vec<Named<'a>>,
    /// The only service to deploy.
    pub service: Option<&'a str>,
    /// Its new image.
    pub image: Option<&'a str>,
    /// A `deployment-config.json`.
    pub config: Option<Named<'a>>,
    /// The namespace and the profiles.
    pub options: Options,
}

/// The content with its notices, or the errors. Each text begins with its file and line.
pub type Checked<Content> = Result<(Content, Vec<String>), Vec<String>>;

impl Named<'_> {
    fn located<Content>(self, outcome: Outcome<Content>) -> Checked<Content> {
        let located = |problems: Vec<Problem>| {
            let text =
                |Problem { line, message, file }| format!("{}:{line}: {message}", file.as_deref().unwrap_or(self.0));
            problems.into_iter().map(text).collect()
        };
        outcome.map(|(content, notices)| (content, located(notices))).map_err(located)
    }

    /// Whether it is a Compose file, and none of the runbook.
    pub fn is_compose(self) -> bool {
        runbook::kind_of(self.1) == runbook::Kind::Compose
    }

    /// Its policies for scaling, by the name of their service.
    ///
    /// # Errors
    /// All errors of the file.
    pub fn policies(self) -> Checked<Vec<(String, Scaling)>> {
        self.located(runbook::read_policies(self.1))
    }

    /// Checks a file of any of the four kinds, with the `overrides` of a Compose file, without a site. Returns its kind and the
    /// names of its services.
    ///
    /// # Errors
    /// All errors of the file.
    pub fn check(
        self,
        overrides: &[Self],
        options: &Options,
        surroundings: &mut dyn Surroundings,
    ) -> Checked<(&'static str, Vec<String>)> {
        let namespace = options.namespace.as_deref().unwrap_or(DEFAULT_NAMESPACE);
        let lookup =
            |name: &str| Ok((ServiceName::new(namespace, name).or_else(|_| name.parse::<ServiceName>())?, None));
        let names = |services: Vec<Declared>| services.iter().map(|service| service.name.to_string()).collect();
        match if overrides.is_empty() { runbook::kind_of(self.1) } else { runbook::Kind::Compose } {
            runbook::Kind::Policies => {
                let (policies, notices) = self.policies()?;
                Ok((("policies", policies.into_iter().map(|(name, _)| name).collect()), notices))
            }
            runbook::Kind::Config => {
                let (names, notices) = self.located(runbook::check_config(self.1, &lookup))?;
                Ok((("config", names), notices))
            }
            kind => {
                let sources =
                    Sources { files: [&[self], overrides].concat(), options: options.clone(), ..Sources::default() };
                let (services, notices) = sources.declare(&lookup, surroundings)?;
                Ok(((if kind == runbook::Kind::Manifest { "manifest" } else { "compose" }, names(services)), notices))
            }
        }
    }
}

impl Sources<'_> {
    /// The services, each after those that it waits for.
    ///
    /// # Errors
    /// All errors of the first file that has any.
    pub fn declare(&self, lookup: Lookup<'_>, surroundings: &mut dyn Surroundings) -> Checked<Vec<Declared>> {
        let refused = |message: &str| Err(vec![message.to_owned()]);
        let (mut services, mut notices) = match (self.files.first().copied(), self.service, self.image) {
            (Some(_), _, Some(_)) => return refused("give either a file or an image"),
            _ if self.files.len() > FILES_MAX => return refused(&format!("give at most {FILES_MAX} files")),
            (Some(file), ..) => match runbook::kind_of(file.1) {
                runbook::Kind::Manifest if self.files.len() > 1 => return refused("only Compose files can be merged"),
                runbook::Kind::Manifest => return self.select(self.manifest(file, lookup)?),
                runbook::Kind::Compose => self.compose(file, lookup, surroundings)?,
                runbook::Kind::Config => {
                    return refused(&format!("{} only amends services: give it as the config of a service", file.0));
                }
                runbook::Kind::Policies => {
                    return refused(&format!("{} has policies: use `fleetctl service autoscale`", file.0));
                }
            },
            (None, Some(name), image) if image.is_some() || self.config.is_some() => {
                let service = runbook::amended(name, image, lookup).map_err(|problem| vec![problem])?;
                let is_new = lookup(name).is_ok_and(|(_, current)| current.is_none());
                let notice = is_new.then(|| {
                    format!(
                        "{} is new, so it has no ports, volumes or check; to give it those, deploy its Compose file",
                        service.name
                    )
                });
                (vec![service], Vec::from_iter(notice))
            }
            (None, ..) => return refused("give a file, or a service with an image or a config"),
        };
        if let Some(config) = self.config {
            notices.extend(config.located(runbook::configure(config.1, &mut services, self.service.is_some()))?.1);
        }
        Ok((services, notices))
    }

    /// The services of the Compose files, of which `file` is the first.
    fn compose(
        &self,
        file: Named<'_>,
        lookup: Lookup<'_>,
        surroundings: &mut dyn Surroundings,
    ) -> Checked<Vec<Declared>> {
        let all = file.located(crate::read_merged(&self.files, &self.options, surroundings))?;
        let current: Vec<_> = all.0.iter().filter_map(|service| lookup(service.name.as_str()).ok()?.1).collect();

        let (services, mut notices) = self.select(all)?;
        notices.extend(crate::volumes::notice_of_new(&services, &current).map(|text| format!("{}: {text}", file.0)));
        Ok((services, notices))
    }

    /// The services of a manifest. Its settings apply after those of the config.
    fn manifest(&self, file: Named<'_>, lookup: Lookup<'_>) -> Checked<Vec<Declared>> {
        let (mut notices, mut errors) = (Vec::new(), Vec::new());
        let mut configure = |service: &mut Declared| {
            let Some(config) = self.config else { return };
            match config.located(runbook::configure(config.1, std::slice::from_mut(service), false)) {
                Ok(((), found)) => notices.extend(found),
                Err(found) => errors.extend(found),
            }
        };
        let (services, own) = file.located(runbook::read_manifest(file.1, lookup, &mut configure))?;
        errors.dedup();
        if errors.is_empty() { Ok((services, [own, notices].concat())) } else { Err(errors) }
    }

    /// Only the service that the request names, if it names one.
    fn select(&self, (mut services, notices): (Vec<Declared>, Vec<String>)) -> Checked<Vec<Declared>> {
        let Some(wanted) = self.service else { return Ok((services, notices)) };
        services.retain(|service| [service.name.as_str(), service.name.short()].contains(&wanted));
        match services.is_empty() {
            true => Err(vec![format!("the file has no service `{}`", wanted.escape_debug())]),
            false => Ok((services, notices)),
        }
    }
}

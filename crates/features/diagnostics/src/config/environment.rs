//! The environment, such as `production`, and its files.

use super::document::Document;
use super::keys::PROTECTED;
use super::variables::Lookup;

/// The variable that is meant for Fleet alone.
const OWN_VARIABLE: &str = "FLEET_ENV";
/// The variables that name the environment. The first one that is set applies.
const VARIABLES: [&str; 3] = [OWN_VARIABLE, "CASARE_ENV", "ENVIRONMENT"];
/// Longest name, bytes.
const NAME_BYTES_MAX: usize = 63;

/// The selected environment.
///
/// Other programs also use `ENVIRONMENT` and `CASARE_ENV`, and files such as `production.yaml`. So a file that only these
/// variables select cannot change the identity, ports or permissions of a node, and cannot prevent its start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Environment {
    /// Its name.
    pub name: String,
    variable: &'static str,
}

impl Environment {
    /// The environment that the variables select, or else the files. Reports an invalid name in `document`.
    pub fn select(lookup: Lookup<'_>, document: &mut Document) -> Option<Self> {
        let read = |variable| Some((variable, lookup(variable).filter(|name| !name.trim().is_empty())?));
        let (variable, name) = VARIABLES.into_iter().find_map(read).or_else(|| document.named_environment.clone())?;
        let environment = Self { name: name.trim().to_ascii_lowercase(), variable };
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if environment.name.len() <= NAME_BYTES_MAX && environment.name.bytes().all(is_plain) {
            document.environment = Some(environment.name.clone());
            return Some(environment);
        }
        let reports = if environment.is_own() { &mut document.problems } else { &mut document.warnings };
        reports.push(format!("{variable}: expected a name with letters, digits, `-` and `_`"));
        None
    }

    /// Whether `FLEET_ENV` has selected it.
    pub fn is_own(&self) -> bool {
        self.variable == OWN_VARIABLE
    }

    /// The names of its file. The first one that exists applies.
    pub fn file_names(&self) -> [String; 4] {
        let name = &self.name;
        [format!("fleetd.{name}.yaml"), format!("{name}.yaml"), format!("{name}.yml"), format!("{name}.json")]
    }

    /// Removes the keys that the file of this environment may not set.
    pub fn restrict(&self, layer: &mut Document) {
        for key in PROTECTED.iter().filter(|_| !self.is_own()) {
            if let Some(place) = layer.remove(key) {
                let variable = self.variable;
                layer.warnings.push(format!(
                    "{place}: {key} is ignored: {variable} cannot change identity, ports or permissions; use {OWN_VARIABLE}"
                ));
            }
        }
    }
}

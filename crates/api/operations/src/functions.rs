//! The operations that playbooks may call as built-in functions: `node drain` is `fleet/node-drain`.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Access;
use fleet_protocol::roles::is_for_jobs;
use serde_json::Value;

use crate::AnyOperation;
use crate::input::check_names;

/// Short names, and the functions that they stand for.
const ALIASES: [(&str, &str); 4] =
    [("backup", "backup-create"), ("drain", "node-drain"), ("restart", "node-restart"), ("scale", "node-resume")];

impl AnyOperation {
    /// The operation of the function `fleet/NAME`.
    ///
    /// # Errors
    /// `InvalidInput` if there is none, or if jobs may not call it.
    pub fn of_function(name: &str) -> Result<&'static Self, Error> {
        let full = ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, full)| full);
        let refused = |why: &str| Error::new(ErrorKind::InvalidInput, format!("`fleet/{}` {why}", name.escape_debug()));
        match crate::all().iter().find(|operation| operation.function() == full) {
            Some(operation) if is_for_jobs(operation.method.rules()) => Ok(operation),
            Some(_) => Err(refused("is not available to jobs: it needs a person's own credential, or handles secrets")
                .with_next_step("Run the command with `fleetctl` instead.")),
            None => Err(refused("is not a built-in function").with_next_step(similar(full))),
        }
    }

    /// Every function that jobs may call, by its name after `fleet/`. Short names are among them.
    pub fn functions() -> impl Iterator<Item = (String, &'static Self)> {
        let names = crate::all().iter().map(Self::function).chain(ALIASES.map(|(alias, _)| alias.to_owned()));
        names.filter_map(|name| Self::of_function(&name).ok().map(|operation| (name, operation)))
    }

    /// Checks the `names` of the arguments of a call.
    ///
    /// # Errors
    /// `InvalidInput` for an unknown name, or if a required one is missing.
    pub fn check_arguments(&self, names: &[String]) -> Result<(), Error> {
        check_names(&self.input, &names.iter().map(|name| (name.clone(), Value::Null)).collect())?;
        let mut required = self.input["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
        match required.find(|required| !names.iter().any(|name| name == required)) {
            Some(missing) => Err(Error::new(ErrorKind::InvalidInput, format!("the parameter `{missing}` is missing"))
                .with_next_step("Add it to `with`.")),
            None => Ok(()),
        }
    }

    /// Whether the role `operator` lacks it.
    pub fn is_for_admins(&self) -> bool {
        self.method.rules().access == Access::Admin
    }

    fn function(&self) -> String {
        self.name.replace(' ', "-")
    }
}

/// The next step after the unknown function `name`: the functions for the same object.
fn similar(name: &str) -> String {
    let object = name.split(['-', '_', ' ', '.']).next().unwrap_or_default().to_lowercase();
    let available = crate::all().iter().filter(|operation| is_for_jobs(operation.method.rules()));
    let related = available.filter(|operation| operation.name.split(' ').any(|word| word == object));
    let names: Vec<String> = related.map(|operation| format!("fleet/{}", operation.function())).collect();
    match names.is_empty() {
        true => "Functions are named after commands: `fleetctl node drain` is `fleet/node-drain`.".to_owned(),
        false => format!("Use one of these: {}.", names.join(", ")),
    }
}

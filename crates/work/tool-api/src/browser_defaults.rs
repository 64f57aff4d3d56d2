//! The defaults of browser tasks on one node. A robot passes them to its tool servers in a variable.

use serde::{Deserialize, Serialize};

use crate::Failure;

/// The defaults for arguments that a task leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct BrowserDefaults {
    /// Whether the browser runs without a window.
    pub headless: bool,
    /// Time limit of a call, milliseconds.
    pub timeout_ms: u64,
}

impl Default for BrowserDefaults {
    fn default() -> Self {
        Self { headless: true, timeout_ms: 30_000 }
    }
}

impl BrowserDefaults {
    /// The variable that has them as JSON.
    pub const VARIABLE: &str = "FLEET_BROWSER_DEFAULTS";

    /// Those that the robot has given to this process.
    ///
    /// # Errors
    /// If the variable has something else.
    pub fn of_process() -> Result<Self, Failure> {
        let Ok(text) = std::env::var(Self::VARIABLE) else { return Ok(Self::default()) };
        serde_json::from_str(&text).map_err(|error| Failure::invalid(format!("{}: {error}", Self::VARIABLE)))
    }
}

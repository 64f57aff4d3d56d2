//! The severity of an incident, in three naming schemes.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::notice::Severity;

/// The severity of an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Level {
    /// A complete outage, or lost data.
    Sev1,
    /// A major feature fails.
    Sev2,
    /// A minor feature fails.
    Sev3,
    /// Little impact.
    Sev4,
}

impl Level {
    /// Reads any of its names, such as `SEV1`, `sev-1`, `critical` or `P1`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.replace([' ', '-', '_'], "");
        let is_named =
            |level: &Self| <[&str; 3]>::from(level.words()).iter().any(|name| text.eq_ignore_ascii_case(name));
        [Self::Sev1, Self::Sev2, Self::Sev3, Self::Sev4].into_iter().find(is_named)
    }

    /// Its names.
    pub const fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Sev1 => ("SEV1", "critical", "P1"),
            Self::Sev2 => ("SEV2", "high", "P2"),
            Self::Sev3 => ("SEV3", "medium", "P3"),
            Self::Sev4 => ("SEV4", "low", "P4"),
        }
    }

    /// The time within which somebody must respond.
    pub const fn response_time(self) -> Duration {
        let minutes = match self {
            Self::Sev1 => 15,
            Self::Sev2 => 60,
            Self::Sev3 => 4 * 60,
            Self::Sev4 => 24 * 60,
        };
        Duration::from_secs(minutes * 60)
    }

    /// The severity of its notifications.
    pub const fn severity(self) -> Severity {
        match self {
            Self::Sev1 | Self::Sev2 => Severity::Critical,
            Self::Sev3 => Severity::Warning,
            Self::Sev4 => Severity::Info,
        }
    }
}

//! Silences: alerts that they cover do not begin to fire. Pure.

use fleet_core::Timestamp;
use fleet_site_access::documents::Document;
use serde::{Deserialize, Serialize};

use crate::labels::{Labels, Matcher};

/// A silence. It is stored under its id.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Silence {
    /// Its conditions, as [`Matcher::parse`] reads them. All must match.
    pub matchers: Vec<String>,
    /// Its end.
    pub until: Timestamp,
    /// The reason; may be empty.
    pub comment: String,
    /// Who created it.
    pub by: String,
}

impl Document for Silence {
    const KIND: &'static str = "alert-silence";
}

/// The conditions of the silences that apply at one time.
pub struct Silenced(Vec<Vec<Matcher>>);

impl Silenced {
    /// Those of `silences` that apply at `now`.
    pub fn at(silences: &[Silence], now: Timestamp) -> Self {
        let parse = |silence: &Silence| silence.matchers.iter().map(|text| Matcher::parse(text).ok()).collect();
        Self(silences.iter().filter(|silence| now < silence.until).filter_map(parse).collect())
    }

    /// Whether a silence covers the alert with these labels.
    pub fn covers(&self, labels: &Labels) -> bool {
        self.0.iter().any(|matchers| matchers.iter().all(|matcher| matcher.matches(labels)))
    }
}

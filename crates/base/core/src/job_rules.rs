//! What decides, beside its definition, how a job's workflow runs.

/// The rules of one job. They never change after its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JobRules {
    /// The interpreter version to which it is pinned.
    pub interpreter: u32,
    /// Whether a release up to 0.5.0 has deployed or accepted its definition. Its author then expects no strict evaluation.
    pub is_earlier: bool,
}

/// The rules of this interpreter version for a new definition.
impl From<u32> for JobRules {
    fn from(interpreter: u32) -> Self {
        Self { interpreter, is_earlier: false }
    }
}

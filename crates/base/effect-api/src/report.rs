//! The report of a run of an effect.

use fleet_journal::event::{JobFile, Outcome, ProcessWarning, ToolSession};
use fleet_journal::folder::FolderState;
use fleet_journal::notice::Notice;

use crate::Share;

/// How one run of an effect ended.
#[derive(Clone, Debug, PartialEq)]
pub struct EffectReport {
    /// The outcome for the journal. An interruption says nothing about the effect and does not belong in a journal.
    pub outcome: Result<Outcome, Interruption>,
    /// Last bytes of standard output for the journal, empty if the effect has none.
    pub stdout_tail: String,
    /// Last bytes of standard error for the journal, empty if the effect has none.
    pub stderr_tail: String,
    /// Standard output up to the limit of a process.
    pub stdout: Vec<u8>,
    /// Standard error up to the limit of a process.
    pub stderr: Vec<u8>,
    /// The doubts about the result of a process.
    pub warnings: Vec<ProcessWarning>,
    /// The session of a tool server after this call, if the server has responded.
    pub session: Option<ToolSession>,
    /// The files that the effect produced, each with its content.
    pub files: Vec<(JobFile, Vec<u8>)>,
    /// What a turn of code tells the callers of its job, even if it has failed.
    pub notices: Vec<Notice>,
    /// The job's folder after the effect, if any step has changed it.
    pub folder: Option<Box<FolderState>>,
    /// The memory of the result. Keep it until the result is stored.
    pub memory: Share,
}

/// Why the robot stopped an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interruption {
    /// The effect was cancelled.
    Cancelled,
    /// The lease ended, possibly before the effect began.
    LeaseEnded,
}

impl EffectReport {
    /// The report of an effect without output streams.
    pub fn of(outcome: Outcome) -> Self {
        Self::new(Ok(outcome))
    }

    /// The report of an interrupted effect.
    pub fn interrupted(interruption: Interruption) -> Self {
        Self::new(Err(interruption))
    }

    fn new(outcome: Result<Outcome, Interruption>) -> Self {
        let (stdout_tail, stderr_tail) = (String::new(), String::new());
        Self {
            outcome,
            stdout_tail,
            stderr_tail,
            stdout: Vec::new(),
            stderr: Vec::new(),
            warnings: Vec::new(),
            session: None,
            files: Vec::new(),
            notices: Vec::new(),
            folder: None,
            memory: Share::default(),
        }
    }
}

//! The types of the events that the DSL defines for changes of workflows and tasks.

/// The subject in the types of the DSL's task events.
const SUBJECT: &str = "task";

/// The prefix of the types of all lifecycle events.
const TYPE_PREFIX: &str = "io.serverlessworkflow.";
/// The suffix of these types.
const TYPE_SUFFIX: &str = ".v1";

/// The type of the lifecycle event for `subject` (`workflow` or `task`) entering the state `word`.
pub fn event_type(subject: &str, word: &str) -> String {
    format!("{TYPE_PREFIX}{subject}.{word}{TYPE_SUFFIX}")
}

/// The state in such a type; `None` for any other type.
pub fn event_word<'a>(subject: &str, type_name: &'a str) -> Option<&'a str> {
    type_name.strip_prefix(TYPE_PREFIX)?.strip_prefix(subject)?.strip_prefix('.')?.strip_suffix(TYPE_SUFFIX)
}

/// A change of a task for which the DSL defines an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskMilestone {
    /// The task is next. Its `if` decides whether it runs.
    Created,
    /// It has started.
    Started,
    /// A `try` has started another attempt.
    Retried,
    /// An enclosing task ended.
    Cancelled,
    /// It ended with an error, whether or not the error was caught.
    Faulted,
    /// It ended with an output.
    Completed,
}

impl TaskMilestone {
    /// All milestones.
    pub const ALL: [Self; 6] =
        [Self::Created, Self::Started, Self::Retried, Self::Cancelled, Self::Faulted, Self::Completed];

    /// Its word in the type of its events.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Started => "started",
            Self::Retried => "retried",
            Self::Cancelled => "cancelled",
            Self::Faulted => "faulted",
            Self::Completed => "completed",
        }
    }

    /// The type of its events.
    pub fn type_name(self) -> String {
        event_type(SUBJECT, self.word())
    }

    /// The milestone whose events have this type.
    pub fn of_type(type_name: &str) -> Option<Self> {
        let word = event_word(SUBJECT, type_name)?;
        Self::ALL.into_iter().find(|kind| kind.word() == word)
    }
}

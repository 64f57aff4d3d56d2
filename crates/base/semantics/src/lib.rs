//! The rules in which the versions of the interpreter differ. Pure.
//!
//! A job keeps the version with which it started, so that its journal replays and its keys stay. Each rule that has changed a
//! result is a field of [`Semantics`]. Code asks for that field, and only this table knows the numbers.
//!
//! Invariant: the rules of a released version never change. A new rule is off in all of them.
//!
//! The table has its own crate, so that a new field rebuilds neither the store nor the protocol.

/// The last version that robots derive from the definition of a job; see [`Semantics::pinned_by_site`].
pub const LAST_DERIVED_VERSION: u32 = 5;

/// The rules of one version of the interpreter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Semantics {
    /// The site determines the version of a job. Otherwise a job has the oldest version that supports its definition.
    pub pinned_by_site: bool,
    /// `exit` in a `for` ends the iteration. Otherwise it ends the loop.
    pub exit_ends_iteration: bool,
    /// An error contains its HTTP response.
    pub errors_have_responses: bool,
    /// A failed job can have further attempts.
    pub further_attempts: bool,
    /// A request has a UUID as its idempotency key. Otherwise it has the key of its effect.
    pub uuid_keys: bool,
    /// Expressions have the functions of jq 1.6. Otherwise they have fewer, and some return other results.
    pub jq_functions: bool,
    /// In a command, `${ … }` is also an expression if its body begins with a space and is valid jq.
    pub spaced_expressions_in_commands: bool,
    /// A request has the formats that its OpenAPI document describes for forms, nested objects, responses and keys.
    pub openapi_formats: bool,
    /// Output of a process that is not UTF-8 is read as Windows-1252. Otherwise it gets replacement characters.
    pub windows_1252_output: bool,
    /// Results and journals have the large limits, the budget of an expression grows with its data, and long journals have
    /// checkpoints and are read from the robot's own store.
    pub large_data: bool,
    /// A duration may have the spellings of flags and forms, such as `24h`. Otherwise it must follow ISO 8601.
    pub duration_spellings: bool,
    /// A value in a URI template, or in an address with `${ }`, must not lead to another resource.
    pub checked_addresses: bool,
    /// `by` of an approval must name somebody. Otherwise an empty list lets everybody decide.
    pub checked_approvers: bool,
    /// Operators, updates and further functions have the results on which jq 1.6 and jq 1.8 agree.
    pub exact_jq: bool,
    /// A value that an expression joins to the literal text of an address must not lead to another resource.
    pub checked_joined_addresses: bool,
    /// A lost task that appends data fails, unless it sets `onLost`. Otherwise it runs again.
    pub appends_once: bool,
    /// An error names the remedy if the workflow has read a webhook's list of events as if it were the body.
    pub input_advice: bool,
    /// An overdue timer precedes later input. Otherwise a job reads all input first.
    pub overdue_timers_first: bool,
    /// A commit to a graph begins no branch unasked, and its result has warnings.
    pub linear_commits: bool,
    /// A turn of code says which steps it no longer waits for, so code can cancel a step.
    pub left_steps: bool,
    /// Code can set a state, receive requests, detach child jobs and continue as new.
    pub long_code_jobs: bool,
    /// One rule decides every repetition, so finished work stays and an unknown outcome keeps its key. Otherwise each attempt of
    /// a `try` runs all its tasks with new keys, and a lost program runs again.
    pub once_means_once: bool,
    /// A secret goes only to a host that the workflow names. Otherwise it goes wherever the address leads.
    pub secrets_need_named_hosts: bool,
    /// The values of all running tasks of a job have one limit. Otherwise only each value has one.
    pub bounded_values: bool,
    /// Code sees the scheduled time, the site and the version of its job.
    pub code_sees_origin: bool,
    /// A gRPC call with credentials is encrypted, except on loopback. Otherwise only a call to port 443 is.
    pub encrypted_credentials: bool,
    /// A job has a folder of its own, and its programs run in a sandbox. Otherwise they run in the working directory of their
    /// node, with the rights of its user.
    pub walls: bool,
    /// A value is encoded for its place, and evaluation and commands are strict by default. Otherwise a value is pasted, and jq
    /// and `sh` go on after a mistake.
    pub checked_values: bool,
    /// Code that breaks a rule for workflow functions fails its job. Otherwise the job only logs a warning.
    pub enforced_rules_of_code: bool,
}

impl Semantics {
    /// The rules of a job that is pinned to `version`.
    pub const fn of(version: u32) -> Self {
        Self {
            pinned_by_site: version > LAST_DERIVED_VERSION,
            exit_ends_iteration: version >= 6,
            errors_have_responses: version >= 6,
            further_attempts: version >= 6,
            uuid_keys: version >= 6,
            jq_functions: version >= 6,
            spaced_expressions_in_commands: version >= 6,
            openapi_formats: version >= 6,
            windows_1252_output: version >= 6,
            large_data: version >= 9,
            duration_spellings: version >= 9,
            checked_addresses: version >= 9,
            checked_approvers: version >= 9,
            exact_jq: version >= 10,
            checked_joined_addresses: version >= 10,
            appends_once: version >= 10,
            input_advice: version >= 10,
            overdue_timers_first: version >= 10,
            linear_commits: version >= 10,
            left_steps: version >= 10,
            long_code_jobs: version >= 10,
            once_means_once: version >= 11,
            secrets_need_named_hosts: version >= 11,
            bounded_values: version >= 11,
            code_sees_origin: version >= 11,
            encrypted_credentials: version >= 11,
            walls: version >= 11,
            checked_values: version >= 11,
            enforced_rules_of_code: version >= 11,
        }
    }
}

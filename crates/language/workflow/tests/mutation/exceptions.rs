//! The cases in which our validator is stricter than the published schema. `docs/reference/conformance.md` lists them too.

/// A problem that we report although the schema accepts the document.
pub(crate) struct Stricter {
    /// A part of the problem's pointer.
    pub(crate) pointer: &'static str,
    /// A part of its message.
    pub(crate) message: &'static str,
    /// The reason for the stricter check.
    #[allow(dead_code, reason = "only the documentation page uses it")]
    pub(crate) reason: &'static str,
}

const fn stricter(pointer: &'static str, message: &'static str, reason: &'static str) -> Stricter {
    Stricter { pointer, message, reason }
}

/// Conditions across a document.
const ACROSS: &str = "a schema cannot compare different parts of a document";
/// Objects whose keys are listed in the specification but not in the schema.
const MISSPELT: &str =
    "the specification lists the allowed keys, the schema allows any; a misspelled key must not be ignored";
/// Values that only the schema allows.
const IMPOSSIBLE: &str = "the schema allows meaningless values";
const COMPILED: &str = "expressions are compiled before the workflow runs";
const MISTAKE: &str = "the job would complete with a wrong value";
const NAMED: &str = "expressions cannot use a variable with such a name";

/// A mutant that only we refuse may have no other problems.
pub(crate) const STRICTER: [Stricter; 35] = [
    stricter("", "in this scope", ACROSS),
    stricter("", "is already in this switch", ACROSS),
    stricter("", "a switch has one default case", "required by the specification"),
    stricter("", "in `use.", ACROSS),
    stricter("/use/functions", "calls itself", "every job must end"),
    stricter("/jitter", "must not be longer than `to`", ACROSS),
    stricter("/schedule", "a schedule needs exactly one of", "required by the specification"),
    stricter("/use/authentications", "an authentication policy", MISSPELT),
    stricter("", "in the workflow; ", MISSPELT),
    stricter("/catch/errors", "unknown key", MISSPELT),
    stricter("/with", "in `with` of `call: mcp`; ", MISSPELT),
    stricter("/with/transport", "unknown key", MISSPELT),
    stricter("/with/client", "", "the schema requires a version but does not describe it"),
    stricter("/correlate", "in a correlation; ", MISSPELT),
    stricter("/emit/event", "in `event`; ", MISSPELT),
    stricter("/emit/event", "`with` is missing", "an event without attributes has no source and no type"),
    stricter("/oauth2/request", "unknown key", MISSPELT),
    stricter("/oidc/request", "unknown key", MISSPELT),
    stricter("/oauth2/endpoints", "", MISSPELT),
    stricter("/backoff", "in the settings of a backoff; ", MISSPELT),
    stricter("/metadata/fleet", "", "Fleet's settings, which other runtimes treat as metadata"),
    stricter("/evaluate", "", "defined in the specification, but not in the schema of 1.0.3"),
    stricter("", "must be between", IMPOSSIBLE),
    stricter("", "is longer than a hundred years", IMPOSSIBLE),
    stricter("", "is not a URI: ", "the schema checks only the scheme, Fleet checks all characters"),
    stricter("/for/", "is not the name of a variable", NAMED),
    stricter("/catch/as", "is not the name of a variable", NAMED),
    stricter("/foreach/", "is not the name of a variable", NAMED),
    stricter("/with/type", "must not be empty", "no event has an empty type"),
    stricter("/catch/errors/with/detail", "must be a string", "the specification uses `detail`, the schema `details`"),
    stricter("/catch/errors", "`detail` and `details` are the same", "they are two names of the same field"),
    stricter("", "invalid expression", COMPILED),
    stricter("/schema/document", "not a valid JSON Schema", "schemas are compiled before the workflow runs"),
    stricter("", "is plain text here", MISTAKE),
    stricter("", "is missing here", MISTAKE),
];

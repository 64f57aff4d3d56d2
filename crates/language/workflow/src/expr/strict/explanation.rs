//! Says what a [`Mistake`] is, where its `null` came from, and what to write.
//!
//! An evaluation does not remember its missing members, because that would slow every `// 0`. After a mistake it runs again, and
//! then each lookup that gives `null` is noted. The last one without a default is the cause.

use std::cell::RefCell;
use std::sync::Arc;

use fleet_core::text::cut;
use jaq_core::load::parse::{BinaryOp, Term};
use jaq_core::path::Part;

use super::Mistake;
use crate::dsl::suggest::suggestion;
use crate::expr::program::inspect;
use crate::expr::results::{all_terms, plain_text};
use crate::expr::val::Val;

/// The variable with the name of the task whose result is the input. No author can write it.
pub(crate) const DATA_SOURCE: &str = "data source";

/// Bytes of an expression in a message.
const EXPRESSION_BYTES_MAX: usize = 120;
/// The lookups that are remembered.
const LOOKUPS_MAX: usize = 16;
/// The names of an object that are searched for a similar one.
const NAMES_MAX: usize = 200;
/// The names that a message lists.
const SHOWN_NAMES_MAX: usize = 8;

/// A lookup that gave `null`.
struct Lookup {
    key: Arc<str>,
    is_missing: bool,
    /// The keys that its object has.
    names: Vec<Arc<str>>,
}

thread_local! {
    static LOOKUPS: RefCell<Option<Vec<Lookup>>> = const { RefCell::new(None) };
}

/// Notes that the member `key` of `object` is missing or `null`, if somebody asks.
pub(in crate::expr) fn note_null(object: &Val, key: &str) {
    LOOKUPS.with_borrow_mut(|lookups| {
        let Some(lookups) = lookups else { return };
        lookups.retain(|earlier| *earlier.key != *key);
        if lookups.len() == LOOKUPS_MAX {
            lookups.remove(0);
        }
        lookups.push(Lookup { key: key.into(), is_missing: object.get(key).is_none(), names: names_of(object) });
    });
}

/// The last lookups of an evaluation that gave `null`, each key once.
pub(in crate::expr) struct Lookups(Vec<Lookup>);

impl Lookups {
    /// Those that `evaluate` makes on this thread.
    pub(in crate::expr) fn of(evaluate: impl FnOnce()) -> Self {
        LOOKUPS.set(Some(Vec::new()));
        evaluate();
        Self(LOOKUPS.take().unwrap_or_default())
    }
}

fn names_of(object: &Val) -> Vec<Arc<str>> {
    object.as_members().into_iter().flatten().take(NAMES_MAX).map(|(name, _)| Arc::clone(name)).collect()
}

/// The message for a `mistake` of the `expression` on `input`.
pub(in crate::expr) fn explain(
    mistake: &Mistake,
    Lookups(lookups): &Lookups,
    expression: &str,
    input: &Val,
    variable: &dyn Fn(&str) -> Val,
) -> String {
    let expression = expression.trim();
    let shown = cut(expression, EXPRESSION_BYTES_MAX);
    let subject = format!("`{shown}{}` {}", if shown.len() < expression.len() { "…" } else { "" }, mistake.what());
    if !mistake.is_about_null() {
        return format!("{subject}; {}", mistake.remedy());
    }

    let with_default = keys_with_default(expression);
    let Some(lookup) = lookups.iter().rfind(|lookup| !with_default.contains(&&*lookup.key)) else {
        return format!("{subject}; give it a default with `// {}`", mistake.default());
    };

    let member = member_path("", &lookup.key);
    let default = format!("`({member} // {})`", mistake.default());
    if !lookup.is_missing {
        return format!("{subject}, because `{member}` is null; if it may be, write {default}");
    }
    let is_input = lookup.names == names_of(input);
    let source = Some(variable(DATA_SOURCE)).filter(|_| is_input);
    let holder = match source.as_ref().and_then(Val::as_text) {
        Some(task) => format!("the result of `{task}` has replaced the data, and has"),
        None => "the data has".to_owned(),
    };
    // A default would hide a mistake that is evident.
    let remedy = match lookup.meant(variable) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None if matches!(mistake, Mistake::NothingToCompare | Mistake::NothingExpected) => {
            "correct one of the names".to_owned()
        }
        None => format!("if it may be missing, give it a default, as in {default}"),
    };
    format!("{subject}, because `{member}` is missing: {holder} {}; {remedy}", lookup.shown_names())
}

impl Lookup {
    fn shown_names(&self) -> String {
        let shown: Vec<String> = self.names.iter().take(SHOWN_NAMES_MAX).map(|name| format!("`{name}`")).collect();
        match self.names.len() {
            0 => "no members".to_owned(),
            count if count > SHOWN_NAMES_MAX => format!("{} and more", shown.join(", ")),
            _ => shown.join(", "),
        }
    }

    /// The same member in a variable, or else a member with a similar name.
    fn meant(&self, variable: &dyn Fn(&str) -> Val) -> Option<String> {
        let workflow_input = variable("workflow").get("input").cloned().unwrap_or_default();
        let others =
            [("$item", variable("item")), ("$workflow.input", workflow_input), ("$context", variable("context"))];
        let elsewhere = others.iter().find(|(_, value)| value.get(&self.key).is_some());
        let similar = || suggestion(&self.key, self.names.iter().map(AsRef::as_ref)).map(|name| member_path("", name));
        elsewhere.map(|(path, _)| member_path(path, &self.key)).or_else(similar)
    }
}

/// The expression for the member `key` of the value at `path`. The path of the input is empty.
pub fn member_path(path: &str, key: &str) -> String {
    let is_word = key.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && key.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    match (is_word, path) {
        (true, _) => format!("{path}.{key}"),
        (false, "") => format!(".[{}]", serde_json::Value::from(key)),
        (false, _) => format!("{path}[{}]", serde_json::Value::from(key)),
    }
}

/// The keys in the paths before a `//`.
fn keys_with_default(expression: &str) -> Vec<&str> {
    let found = inspect(expression, |whole| {
        let paths = all_terms(whole).into_iter().filter_map(|term| match term {
            Term::BinOp(left, BinaryOp::Alt, _) => Some(&**left),
            _ => None,
        });
        let parts = paths.flat_map(|term| if let Term::Path(_, path) = term { path.0.as_slice() } else { &[] });
        parts.filter_map(|(part, _)| if let Part::Index(key) = part { plain_text(key) } else { None }).collect()
    });
    found.unwrap_or_default()
}

impl Mistake {
    fn what(&self) -> String {
        match self {
            Self::Calculation(left, right) => format!("calculates with {} and {}", left.kind(), right.kind()),
            Self::Order(left, right) => format!("compares {} with {}", left.kind(), right.kind()),
            Self::NothingToCompare => "compares two missing members".to_owned(),
            Self::NullInText => "puts null into a text".to_owned(),
            Self::NullAsKey => "uses null as a key".to_owned(),
            Self::Rounded => "has a number beyond 64 bits, which keeps only about 16 digits".to_owned(),
            Self::NotText => "decodes bytes that are not text".to_owned(),
            Self::SeveralResults => "has several results".to_owned(),
            Self::Condition(value) => format!("has {} as a condition", crate::expr::paths::words(value)),
            Self::MissingParameter => "gives its parameter no value".to_owned(),
            Self::NothingExpected => "would match each event without this attribute".to_owned(),
        }
    }

    fn is_about_null(&self) -> bool {
        match self {
            Self::Calculation(left, right) | Self::Order(left, right) => {
                matches!(left, Val::Null) || matches!(right, Val::Null)
            }
            Self::NothingToCompare
            | Self::NullInText
            | Self::NullAsKey
            | Self::MissingParameter
            | Self::NothingExpected => true,
            Self::NotText | Self::Rounded | Self::SeveralResults | Self::Condition(_) => false,
        }
    }

    /// The value that could take the place of its `null`.
    fn default(&self) -> &'static str {
        match self {
            Self::Calculation(Val::Str(_), _)
            | Self::Calculation(_, Val::Str(_))
            | Self::NullInText
            | Self::NullAsKey => "\"\"",
            Self::Order(Val::Str(_), _) | Self::Order(_, Val::Str(_)) => "\"\"",
            Self::Calculation(..) | Self::Order(..) => "0",
            _ => "null",
        }
    }

    /// The next step, if no `null` is the cause.
    fn remedy(&self) -> &'static str {
        match self {
            Self::NotText => "keep them in a file, as `saveTo` and `sendFile` of an HTTP call do",
            Self::Rounded => "send such a number as text",
            Self::SeveralResults => "write `[ … ]` for all of them, or `first( … )`",
            Self::Condition(Val::Str(_)) => {
                "a condition must be true or false, so compare the text, as in `. == \"true\"`"
            }
            Self::Condition(_) => "a condition must be true or false, so compare the value with `==` or `!=`",
            Self::Order(Val::Bool(_), _) | Self::Order(_, Val::Bool(_)) => "convert the boolean with `tostring`",
            _ => "convert a text with `tonumber`",
        }
    }
}

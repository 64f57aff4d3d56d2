//! `try`: runs tasks and handles their errors.

use super::error::{ErrorFilter, read_filter};
use super::feature::Feature;
use super::fields::Fields;
use super::r#for::variable;
use super::reader::{Place, Reader};
use super::retry::{RetryReference, read_reference};
use super::task::{TaskList, read_list};
use super::value::{boolean, expression, word};

/// Runs tasks and catches their errors.
#[derive(Clone, Debug, PartialEq)]
pub struct Try {
    /// The tasks (`try`).
    pub tasks: TaskList,
    /// Which errors to catch and how to handle them.
    pub catch: Catch,
    /// Its exceptions to the rule for repetition.
    pub rules: TryRules,
}

/// `repeat` and `catchLost` in `metadata.fleet` of a `try`, or of a workflow for each `try` in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TryRules {
    /// Whether each attempt also runs the tasks that have finished.
    pub repeats_all: Option<bool>,
    /// Whether its `catch` also handles a change that has got no answer.
    pub catches_lost: Option<bool>,
}

impl TryRules {
    pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Self {
        let repeats_all = fields.optional("repeat", reader, |place, reader| {
            reader.requires_interpreter(Feature::Repetition);
            word(place, reader, &[("unfinished", false), ("all", true)])
        });
        let catches_lost = fields.optional("catchLost", reader, |place, reader| {
            reader.requires_interpreter(Feature::Repetition);
            boolean(place, reader)
        });
        Self { repeats_all, catches_lost }
    }
}

/// Which errors to catch and how to handle them.
#[derive(Clone, Debug, PartialEq)]
pub struct Catch {
    /// Filter for errors; all errors if absent (`errors.with`).
    pub errors: Option<ErrorFilter>,
    /// Name of the variable that holds the error (`as`), without `$`.
    pub variable: String,
    /// Condition for catching the error.
    pub when: Option<String>,
    /// Condition for not catching the error.
    pub except_when: Option<String>,
    /// Retry policy.
    pub retry: Option<RetryReference>,
    /// Tasks to run when an error is caught and not retried (`do`); empty if absent.
    pub tasks: TaskList,
    /// Whether `do` is present.
    pub handles: bool,
}

pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<Try> {
    let tasks = fields.required("try", reader, read_list);
    let catch = fields.required("catch", reader, read_catch);
    Some(Try { tasks: tasks?, catch: catch?, rules: TryRules::default() })
}

fn read_catch(place: &Place<'_>, reader: &mut Reader) -> Option<Catch> {
    let what = "`catch`";
    let mut fields = Fields::open(place, what, reader)?;
    let errors = fields.optional("errors", reader, read_errors).flatten();
    let variable = fields.optional("as", reader, variable).unwrap_or_else(|| "error".to_owned());
    let handles = fields.has("do");
    let catch = reader.with_locals(&[&variable], |reader| Catch {
        errors,
        variable: variable.clone(),
        when: fields.optional("when", reader, expression),
        except_when: fields.optional("exceptWhen", reader, expression),
        retry: fields.optional("retry", reader, read_reference),
        tasks: fields.optional("do", reader, read_list).unwrap_or_default(),
        handles,
    });
    fields.finish(what, reader);
    Some(catch)
}

fn read_errors(place: &Place<'_>, reader: &mut Reader) -> Option<Option<ErrorFilter>> {
    let what = "`errors`";
    let mut fields = Fields::open(place, what, reader)?;
    let filter = fields.optional("with", reader, read_filter);
    fields.finish(what, reader);
    Some(filter)
}

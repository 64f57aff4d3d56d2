//! Reads the evaluated arguments of a function for lists.

use super::ListError;
use super::column::Column;
use crate::expr::Val;

/// Arguments of which none is `null`.
pub(super) struct Arguments<'a>(&'a Val);

impl<'a> Arguments<'a> {
    pub(super) fn new(arguments: &'a Val) -> Result<Self, ListError> {
        match arguments.as_members().into_iter().flatten().find(|(_, value)| matches!(value, Val::Null)) {
            Some((name, _)) => Err(ListError::NullArgument(name.to_string())),
            None => Ok(Self(arguments)),
        }
    }

    pub(super) fn required(&self, name: &'static str) -> Result<&'a Val, ListError> {
        self.0.get(name).ok_or(ListError::MissingArgument(name))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.get(name).is_some()
    }

    pub(super) fn rows(&self, name: &'static str) -> Result<&'a [Val], ListError> {
        let rows = self.required(name)?.as_items().filter(|rows| rows.iter().all(|row| matches!(row, Val::Obj(_))));
        rows.ok_or_else(|| wrong(name, "a list of objects, such as `${ .rows }` after a task that reads a table"))
    }

    /// The columns that the argument `name` names, of the rows in the argument `list`. It has one name or several, or is omitted.
    pub(super) fn columns(&self, list: &'static str, name: &'static str) -> Result<Vec<Column<'a>>, ListError> {
        let Some(given) = self.0.get(name) else { return Ok(Vec::new()) };
        let names = given.as_items().unwrap_or(std::slice::from_ref(given));
        let names: Option<Vec<&str>> = names.iter().map(Val::as_text).collect();
        let names = names.filter(|names| !names.is_empty());
        let names = names.ok_or_else(|| wrong(name, "the name of a column, or a list of such names"))?;

        let rows = self.rows(list)?;
        names.into_iter().map(|column| Column::of(rows, list, column)).collect()
    }

    pub(super) fn flag(&self, name: &'static str) -> Result<Option<bool>, ListError> {
        match self.0.get(name) {
            None => Ok(None),
            Some(Val::Bool(flag)) => Ok(Some(*flag)),
            Some(_) => Err(wrong(name, "true or false")),
        }
    }

    pub(super) fn is_set(&self, name: &'static str) -> Result<bool, ListError> {
        Ok(self.flag(name)? == Some(true))
    }

    /// The meaning of the argument's word. The first of the `words` is the default.
    pub(super) fn word<T: Copy>(&self, name: &'static str, words: &[(&str, T)]) -> Result<T, ListError> {
        let found = match self.0.get(name) {
            None => words.first(),
            Some(given) => words.iter().find(|(word, _)| given.as_text() == Some(word)),
        };
        found.map(|(_, meaning)| *meaning).ok_or_else(|| {
            let words: Vec<&str> = words.iter().map(|(word, _)| *word).collect();
            wrong(name, &format!("one of {}", words.join(", ")))
        })
    }
}

pub(super) fn wrong(name: &'static str, form: &str) -> ListError {
    ListError::WrongArgument(name, form.to_owned())
}

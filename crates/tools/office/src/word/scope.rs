//! Finds the value of a name: in the item of the innermost section, or else further out.

use std::collections::HashSet;

use fleet_tables::position_of;
use serde_json::Value;

use super::marks::Mark;

pub(super) struct Scope<'s> {
    pub(super) value: &'s Value,
    pub(super) outer: Option<&'s Scope<'s>>,
    pub(super) item: Option<Item<'s>>,
}

/// The place of a value in a list.
pub(super) struct Item<'s> {
    pub(super) list: &'s str,
    /// From 1.
    pub(super) number: usize,
    /// The members of all items. An item that lacks one must not get a value of the same name from outside.
    pub(super) members: &'s HashSet<&'s str>,
}

impl<'s> Scope<'s> {
    pub(super) fn find(&self, mark: &Mark) -> Result<&'s Value, String> {
        let is_jinja = mark.name.contains(['|', '(']) || ["r ", "p "].iter().any(|it| mark.name.starts_with(it));
        self.lookup(&mark.name).ok_or_else(|| match self.near(&mark.name) {
            Some(near) => format!("{mark} has no value{}, but `{near}` has one; use one spelling", self.place()),
            None if is_jinja => {
                format!("{mark} has the syntax of Jinja, which is not supported; write only the name of a value")
            }
            None => format!("{mark} has no value{}; add it to `values`, as `\"\"` if it is empty", self.place()),
        })
    }

    /// The name of a value that differs from `name` only in letter case or spacing.
    fn near(&self, name: &str) -> Option<String> {
        let follow = |parts: Vec<&str>| {
            let mut value = self.value;
            let mut path = Vec::new();
            for part in parts {
                let mut keys: Vec<String> = value.as_object()?.keys().cloned().collect();
                let key = keys.swap_remove(position_of(&keys, part)?);
                value = &value[&key];
                path.push(key);
            }
            Some(path.join("."))
        };
        let own = follow(vec![name]).or_else(|| follow(name.split('.').collect()));
        own.filter(|near| near != name).or_else(|| self.outer?.near(name))
    }

    /// Such as " in item 2 of `rows`".
    pub(super) fn place(&self) -> String {
        let own = self.item.as_ref().map(|item| format!(" in item {} of `{}`", item.number, item.list));
        own.unwrap_or_default() + &self.outer.map(Self::place).unwrap_or_default()
    }

    fn lookup(&self, name: &str) -> Option<&'s Value> {
        if name == "." {
            return Some(self.value);
        }
        // The name of a column may contain dots.
        if let Some(value) = self.value.get(name) {
            return Some(value);
        }
        let first = name.split('.').next()?;
        if self.value.get(first).is_some() {
            return name.split('.').try_fold(self.value, |value, key| value.get(key));
        }
        let is_member =
            self.item.as_ref().is_some_and(|item| item.members.contains(name) || item.members.contains(first));
        self.outer.filter(|_| !is_member)?.lookup(name)
    }
}

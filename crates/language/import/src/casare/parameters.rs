//! The settings and data connections of one node, with a record of those that the conversion has used.
//!
//! Reading a parameter records it, and [`ignored`](super::ignored) warns about all others. So a conversion must read a
//! parameter only if it applies it. Code that only looks at a node uses the `peek` methods, which record nothing.

use std::cell::RefCell;
use std::collections::BTreeSet;

use serde_json::{Map, Value};

/// An incoming data connection.
#[derive(Debug)]
pub(super) struct Input {
    pub(super) port: String,
    pub(super) source: usize,
    pub(super) source_port: String,
}

/// In all methods, `names` lists the spellings of a parameter, separated by spaces.
#[derive(Debug, Default)]
pub(super) struct Parameters {
    settings: Map<String, Value>,
    inputs: Vec<Input>,
    used_settings: RefCell<BTreeSet<String>>,
    /// Indices, because only the first connection to a port counts.
    used_inputs: RefCell<BTreeSet<usize>>,
}

impl Parameters {
    pub(super) fn set(&mut self, name: String, value: Value) {
        self.settings.insert(name, value);
    }

    pub(super) fn connect(&mut self, input: Input) {
        self.inputs.push(input);
    }

    /// The value of the first spelling that has one. Empty text counts only if no other spelling has a value.
    pub(super) fn setting(&self, names: &str) -> Option<&Value> {
        let values = || names.split(' ').filter_map(|name| self.peek(name)).filter(|value| !value.is_null());
        let value = values().find(|value| *value != "").or_else(|| values().next())?;
        let agreeing = names.split(' ').filter(|name| self.peek(name) == Some(value));
        self.used_settings.borrow_mut().extend(agreeing.map(str::to_owned));
        Some(value)
    }

    /// The first connection to a port.
    pub(super) fn input(&self, port: &str) -> Option<&Input> {
        let index = self.inputs.iter().position(|input| input.port == port)?;
        self.used_inputs.borrow_mut().insert(index);
        self.inputs.get(index)
    }

    /// Records parameters that the workflow satisfies without their values.
    pub(super) fn accept(&self, names: &str) {
        for name in names.split(' ') {
            self.setting(name);
            self.input(name);
        }
    }

    /// Runs `read`, and forgets which parameters it has read.
    pub(super) fn unrecorded<T>(&self, read: impl FnOnce() -> T) -> T {
        let (settings, inputs) = (self.used_settings.borrow().clone(), self.used_inputs.borrow().clone());
        let value = read();
        self.used_settings.replace(settings);
        self.used_inputs.replace(inputs);
        value
    }

    pub(super) fn peek(&self, name: &str) -> Option<&Value> {
        self.settings.get(name)
    }

    /// A setting that is text, unless it is empty.
    pub(super) fn peek_text(&self, name: &str) -> Option<&str> {
        self.peek(name)?.as_str().map(str::trim).filter(|text| !text.is_empty())
    }

    pub(super) fn peek_names(&self) -> impl Iterator<Item = &str> {
        self.settings.keys().map(String::as_str)
    }

    /// Whether the value of a setting contains `text`.
    pub(super) fn mentions(&self, text: &str) -> bool {
        self.settings.values().any(|value| value.to_string().contains(text))
    }

    pub(super) fn peek_inputs(&self) -> &[Input] {
        &self.inputs
    }

    /// Whether a parameter has a connection or a value.
    pub(super) fn has(&self, names: &str) -> bool {
        names.split(' ').any(|name| {
            self.inputs.iter().any(|input| input.port == name)
                || self.peek(name).is_some_and(|value| !value.is_null() && value != "")
        })
    }

    pub(super) fn unused_settings(&self) -> impl Iterator<Item = (&str, &Value)> {
        let settings = self.settings.iter().map(|(name, value)| (name.as_str(), value));
        settings.filter(|(name, _)| !self.used_settings.borrow().contains(*name))
    }

    pub(super) fn unused_inputs(&self) -> impl Iterator<Item = &Input> {
        let inputs = self.inputs.iter().enumerate();
        inputs.filter(|(index, _)| !self.used_inputs.borrow().contains(index)).map(|(_, input)| input)
    }
}

//! Nodes that set variables or have effects.

mod basic;
mod browser;
mod command;
mod database;
mod email;
mod files;
mod http;
mod office;
mod quoting;
mod script;
mod subflow;
mod tool;
mod trigger;

use super::step::NodeType;

/// The tables of this module's node types.
pub(super) const TABLES: &[&[NodeType]] = &[
    basic::TYPES,
    browser::TYPES,
    command::TYPES,
    database::TYPES,
    email::TYPES,
    files::TYPES,
    office::TYPES,
    http::TYPES,
    script::TYPES,
    subflow::TYPES,
    trigger::TYPES,
];

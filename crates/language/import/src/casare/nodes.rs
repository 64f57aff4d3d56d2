//! Nodes that set variables or have effects.

mod basic;
mod browser;
mod command;
mod database;
mod download;
mod email;
mod files;
mod http;
mod pdf;
mod quoting;
mod script;
mod subflow;
mod tool;
mod trigger;
mod workbook;

use super::step::NodeType;

/// The tables of this module's node types.
pub(super) const TABLES: &[&[NodeType]] = &[
    basic::TYPES,
    browser::TYPES,
    command::TYPES,
    database::TYPES,
    download::TYPES,
    email::TYPES,
    files::TYPES,
    pdf::TYPES,
    http::TYPES,
    script::TYPES,
    subflow::TYPES,
    trigger::TYPES,
    workbook::TYPES,
];

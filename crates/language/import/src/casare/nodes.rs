//! Nodes that set variables or have effects.

mod basic;
mod browser;
mod browser_state;
mod command;
mod database;
mod download;
mod email;
mod files;
mod form;
mod ftp;
mod http;
mod keyboard;
mod mail_trigger;
mod mouse;
mod oauth;
mod pdf;
mod quoting;
mod screen;
mod script;
mod subflow;
mod tool;
mod trigger;
mod upload;
mod window;
mod word;
mod workbook;
mod xml;

use super::step::NodeType;

/// The tables of this module's node types.
pub(super) const TABLES: &[&[NodeType]] = &[
    basic::TYPES,
    browser::TYPES,
    browser_state::TYPES,
    command::TYPES,
    database::TYPES,
    download::TYPES,
    email::TYPES,
    files::TYPES,
    form::TYPES,
    ftp::TYPES,
    http::TYPES,
    keyboard::TYPES,
    mail_trigger::TYPES,
    mouse::TYPES,
    oauth::TYPES,
    pdf::TYPES,
    screen::TYPES,
    script::TYPES,
    subflow::TYPES,
    trigger::TYPES,
    upload::TYPES,
    window::TYPES,
    word::TYPES,
    workbook::TYPES,
    xml::TYPES,
];

/// The jq functions of these nodes. They may call those of the data nodes.
pub(super) const FUNCTIONS: &str = concat!(include_str!("nodes/upload.jq"), include_str!("nodes/xml.jq"));

//! Nodes that set variables or have effects.

mod basic;
mod browser;
mod browser_state;
mod command;
mod connection;
mod controls;
mod database;
mod download;
mod email;
mod files;
mod form;
mod ftp;
mod gmail;
mod google_drive;
mod google_sheets;
mod google_spreadsheets;
mod http;
mod keyboard;
mod language_model;
mod mail_trigger;
mod mouse;
mod oauth;
mod pdf;
mod powershell;
mod quoting;
mod screen;
mod script;
mod service_trigger;
mod subflow;
mod system;
mod telegram;
mod tool;
mod trigger;
mod upload;
mod window;
mod word;
mod workbook;
mod xml;

pub(super) use self::window::LAUNCH;
use super::step::NodeType;

/// The tables of this module's node types.
pub(super) const TABLES: &[&[NodeType]] = &[
    basic::TYPES,
    browser::TYPES,
    browser_state::TYPES,
    command::TYPES,
    controls::TYPES,
    database::TYPES,
    download::TYPES,
    email::TYPES,
    files::TYPES,
    form::TYPES,
    ftp::TYPES,
    gmail::TYPES,
    google_drive::TYPES,
    google_sheets::TYPES,
    google_spreadsheets::TYPES,
    http::TYPES,
    keyboard::TYPES,
    language_model::TYPES,
    mail_trigger::TYPES,
    mouse::TYPES,
    oauth::TYPES,
    pdf::TYPES,
    powershell::TYPES,
    screen::TYPES,
    script::TYPES,
    service_trigger::TYPES,
    subflow::TYPES,
    system::TYPES,
    telegram::TYPES,
    trigger::TYPES,
    upload::TYPES,
    window::TYPES,
    word::TYPES,
    workbook::TYPES,
    xml::TYPES,
];

/// The tables of the types that need Windows. These types have no aliases.
pub(super) const WINDOWS_TABLES: &[&[NodeType]] = &[controls::TYPES, powershell::TYPES, system::TYPES];

/// The jq functions of these nodes. They may call those of the data nodes.
pub(super) const FUNCTIONS: &str = concat!(
    include_str!("nodes/browser.jq"),
    include_str!("nodes/upload.jq"),
    include_str!("nodes/windows.jq"),
    include_str!("nodes/xml.jq")
);

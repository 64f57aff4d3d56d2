//! `fleet-tools`: tool servers for browsers, spreadsheets, PDF files, email, databases and desktops.
//!
//! Each server speaks the Model Context Protocol. A robot starts one process for each job and server, or calls this
//! program on another machine over HTTP. The servers are the crates in `crates/tools`; this one is their command line.

mod cli;
mod http;

use fleet_tool_server::Server;

pub use cli::run;

/// A server that this program offers.
struct Offer {
    /// The first part of `call: SERVER.TOOL`.
    name: &'static str,
    /// One line for `fleet-tools list`.
    summary: &'static str,
    /// Starts a session. It opens nothing before the first call.
    start: fn() -> Box<dyn Server>,
    /// Why this machine cannot run the server, if so. Robots ask at their start, so it must not start a program.
    obstacle: fn() -> Option<String>,
}

/// All servers, sorted by name.
const SERVERS: &[Offer] = &[
    Offer {
        name: "browser",
        summary: "Web pages in Chromium, Chrome or Edge",
        start: fleet_browser::server,
        obstacle: fleet_browser::obstacle,
    },
    Offer {
        name: "desktop",
        summary: "Programs, windows, keyboard, mouse, screen and clipboard",
        start: fleet_desktop::server,
        // A session may be unlocked later, so each call checks the lock itself.
        obstacle: fleet_tool_support::platform::display::obstacle,
    },
    Offer { name: "email", summary: "Email over SMTP and IMAP", start: fleet_email::server, obstacle: || None },
    Offer {
        name: "files",
        summary: "Files, folders, archives and CSV",
        start: fleet_tool_server::files::server,
        obstacle: || None,
    },
    Offer {
        name: "ftp",
        summary: "File transfer over FTP and FTPS",
        start: fleet_transfer::ftp_server,
        obstacle: || None,
    },
    Offer { name: "ocr", summary: "Text of scans and photos", start: fleet_ocr::server, obstacle: fleet_ocr::obstacle },
    Offer {
        name: "pdf",
        summary: "Text, tables, forms and pages of PDF files",
        start: || fleet_pdf::server(fleet_ocr::recognize_excerpt),
        obstacle: || None,
    },
    Offer {
        name: "sftp",
        summary: "File transfer over SSH",
        start: fleet_transfer::sftp_server,
        obstacle: fleet_transfer::sftp_obstacle,
    },
    Offer {
        name: "sheet",
        summary: "Excel and OpenDocument spreadsheets",
        start: fleet_office::sheet::server,
        obstacle: || None,
    },
    Offer { name: "sql", summary: "SQLite, PostgreSQL and MySQL", start: fleet_sql::server, obstacle: || None },
    Offer {
        name: "word",
        summary: "Word templates and documents",
        start: fleet_office::word::server,
        obstacle: || None,
    },
    Offer { name: "xml", summary: "XML documents and XPath", start: fleet_xml::server, obstacle: || None },
];

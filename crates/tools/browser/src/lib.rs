//! The server `browser`: a client of the DevTools protocol of Chromium, Chrome and Edge.
//!
//! `connection` exchanges messages with the browser and gives its events to `model`. A tool is a function of a
//! `page::Page`, which has the time limit of one call. `session` owns the browser and completes every result.

mod arguments;
mod connection;
mod cookies;
mod diagnosis;
mod download;
mod dragging;
mod entry;
mod grid;
mod input;
mod keys;
mod launch;
mod message;
mod model;
mod navigation;
mod one_time_code;
mod output;
mod page;
mod permissions;
mod platform;
mod printing;
mod reading;
pub mod record;
mod requests;
mod sandbox;
mod screenshot;
mod script;
mod scrolling;
mod selector;
mod session;
mod sign_in;
mod snapshot;
mod submission;
mod table;
mod tabs;
mod typing;
mod url;

use fleet_tool_server::{Call, Failure, Reply, Server, Toolset};

use arguments::Timed;
use page::Page;
use session::Session;

/// Why this machine cannot run a browser, if so.
pub fn obstacle() -> Option<String> {
    launch::find().err()
}

/// A new session.
pub fn server() -> Box<dyn Server> {
    let finding_elements = [
        "click",
        "type",
        "typeCode",
        "press",
        "select",
        "check",
        "hover",
        "scroll",
        "drag",
        "wait",
        "read",
        "table",
        "snapshot",
        "screenshot",
        "download",
        "upload",
    ];
    // Jobs copy a missing `exact`, `index` or `frame` from a snapshot as null.
    let tools = with_session_tools(with_page_tools(Toolset::new(Session::default())))
        .nullable(&finding_elements, &["exact", "index", "frame"])
        .nullable(&["evaluate"], &["argument"]);
    Box::new(tools)
}

/// Adds the tools that open, operate and read a page.
fn with_page_tools(tools: Toolset<Session>) -> Toolset<Session> {
    tools
        .tool(
            "open",
            "Opens a page, and starts the browser if necessary. Returns `url`, `title` and `status`.",
            Session::open,
        )
        .tool("click", "Clicks an element, and waits for a page that the click opens.", on_page(input::click))
        .tool("type", "Enters text into a field, and verifies that the field has kept it.", on_page(typing::type_text))
        .tool("typeCode", "Enters the current one-time code of an authenticator key.", Session::type_code)
        .tool("press", "Presses a key in an element, or in the element that has the focus.", on_page(input::press))
        .tool("select", "Chooses options of a `select` element. Returns their `values`.", on_page(input::select))
        .tool("check", "Sets a checkbox or radio button.", on_page(input::check))
        .tool("hover", "Scrolls to an element and moves the mouse over it.", on_page(input::hover))
        .tool(
            "scroll",
            "Scrolls to an element, to an edge or by pixels. Returns `x`, `y`, `moved` and `atBottom`.",
            on_page(scrolling::scroll),
        )
        .tool("drag", "Drags an element to another one, or by pixels.", on_page(dragging::drag))
        .tool(
            "wait",
            "Waits for an element, a text, a URL or the end of loading. Returns `found`.",
            on_page(reading::wait),
        )
        .tool(
            "read",
            "Reads an element or the page. Returns `value`, or with `all`, `values` and `count`.",
            on_page(reading::read),
        )
        .tool(
            "table",
            "Reads a table. Returns `columns`, `rows` as objects, `count`, `pages`, `more` and `setAside`.",
            on_page(table::read),
        )
        .tool(
            "snapshot",
            "Lists the roles and names of the page's elements. Returns `elements`, `count` and `more`.",
            on_page(snapshot::take),
        )
        .tool("pdf", "Prints the page to a PDF file. Returns `name`, `size` and `path`.", on_page(printing::print))
        .tool(
            "screenshot",
            "Stores an image of the page or an element. Returns `name`, `size` and `path`.",
            on_page(screenshot::take),
        )
        .tool(
            "download",
            "Downloads a file by a click or from a URL. Returns `name`, `size` and `path`.",
            on_page(download::download),
        )
        .tool("upload", "Chooses files for a file field, or for a button that asks for files.", on_page(input::upload))
        .tool("evaluate", "Runs JavaScript in the page. Returns `value`.", on_page(reading::evaluate))
}

/// Adds the tools for the state of the browser: dialogs, tabs, history and cookies.
fn with_session_tools(tools: Toolset<Session>) -> Toolset<Session> {
    tools
        .tool("dialog", "Sets the response to the next alert, confirmation or prompt.", Session::dialog)
        .tool("frames", "Lists the frames of the page. Returns `frames`.", on_page(reading::frames))
        .tool("tabs", "Lists the tabs and popups. Returns `tabs`.", on_page(tabs::list))
        .tool(
            "switchTab",
            "Waits for a tab and makes it the current one. Default: the newest other tab.",
            on_page(tabs::switch),
        )
        .tool("closeTab", "Closes a tab. Default: the current one.", on_page(tabs::close))
        .tool("back", "Goes to the previous page.", on_page(navigation::back))
        .tool("forward", "Goes to the next page.", on_page(navigation::forward))
        .tool("reload", "Loads the page again.", on_page(navigation::reload))
        .tool("cookies", "Lists cookies. Returns `cookies` and `count`.", on_page(cookies::list))
        .tool("setCookies", "Sets cookies. Returns `count`.", on_page(cookies::set))
        .tool("deleteCookies", "Deletes cookies; by default, all. Returns `count`.", on_page(cookies::delete))
        .tool(
            "saveSignIn",
            "Writes cookies and storage to the encrypted `signInFile` of `open`, for later jobs.",
            Session::save_sign_in,
        )
        .tool("close", "Closes the browser and deletes its profile.", Session::close)
}

/// A tool that needs an open browser.
fn on_page<A: Timed, R: Into<Reply>>(
    tool: fn(&Page, A) -> Result<R, Failure>,
) -> impl Fn(&mut Session, A, &Call) -> Result<Reply, Failure> {
    move |session, arguments, _| session.run(arguments.limit()?, |page| tool(page, arguments).map(Into::into))
}

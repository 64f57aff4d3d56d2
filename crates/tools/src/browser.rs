//! The server `browser`. Results of actions contain `url` and `title`.
#![allow(dead_code)]

mod arguments;

use fleet_toolkit::{Call, Failure, Reply, Server, Toolset};

use arguments as a;

fn pending<A>((): &mut (), _: A, _: &Call) -> Result<Reply, Failure> {
    Err(Failure::invalid("this tool is not finished"))
}

pub(crate) fn obstacle() -> Option<String> {
    crate::platform::find_program("chromium").is_none().then(|| "no browser is installed".to_owned())
}

pub(crate) fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool(
            "open",
            "Opens a page, and starts the browser if necessary. Returns `url`, `title` and `status`.",
            pending::<a::Open>,
        )
        .tool("click", "Clicks an element, and waits for a page that the click opens.", pending::<a::Click>)
        .tool("type", "Enters text into a field.", pending::<a::Type>)
        .tool("press", "Presses a key in an element, or in the element that has the focus.", pending::<a::Press>)
        .tool("select", "Chooses options of a `select` element. Returns their `values`.", pending::<a::Select>)
        .tool("check", "Sets a checkbox or radio button.", pending::<a::Check>)
        .tool("hover", "Scrolls to an element and moves the mouse over it.", pending::<a::Hover>)
        .tool("wait", "Waits for an element, a text, a URL or the end of loading. Returns `found`.", pending::<a::Wait>)
        .tool(
            "read",
            "Reads an element or the page. Returns `value`, or with `all`, `values` and `count`.",
            pending::<a::Read>,
        )
        .tool(
            "table",
            "Reads a table. Returns `columns`, `rows` as objects, `count`, `pages` and `more`.",
            pending::<a::Table>,
        )
        .tool(
            "screenshot",
            "Stores an image of the page or an element. Returns `name`, `size` and `path`.",
            pending::<a::Screenshot>,
        )
        .tool(
            "download",
            "Downloads a file by a click or from a URL. Returns `name`, `size` and `path`.",
            pending::<a::Download>,
        )
        .tool("upload", "Chooses files for a file field, or for a button that asks for files.", pending::<a::Upload>)
        .tool("evaluate", "Runs JavaScript in the page. Returns `value`.", pending::<a::Evaluate>)
        .tool("dialog", "Sets the response to the next alert, confirmation or prompt.", pending::<a::Dialog>)
        .tool("frames", "Lists the frames of the page. Returns `frames`.", pending::<a::Limit>)
        .tool("tabs", "Lists the tabs and popups. Returns `tabs`.", pending::<a::Limit>)
        .tool(
            "switchTab",
            "Waits for a tab and makes it the current one. Default: the newest other tab.",
            pending::<a::Tab>,
        )
        .tool("closeTab", "Closes a tab. Default: the current one.", pending::<a::Tab>)
        .tool("back", "Goes to the previous page.", pending::<a::Limit>)
        .tool("forward", "Goes to the next page.", pending::<a::Limit>)
        .tool("reload", "Loads the page again.", pending::<a::Limit>)
        .tool("close", "Closes the browser and deletes its profile.", pending::<a::Nothing>);
    Box::new(tools)
}

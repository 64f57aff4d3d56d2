//! The server `desktop`: the clipboard and notifications, through the programs of the system.

use std::io;
use std::process::Command;
use std::time::Duration;

use fleet_tool_server::{Call, Failure, FailureKind, Server, State, Toolset};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::platform::desktop::{self, Invocation};
use crate::program::{self, Ended};

const TIME_LIMIT: Duration = Duration::from_secs(20);
const CLIPBOARD_BYTES_MAX: usize = 1_000_000;
const NOTIFICATION_BYTES_MAX: usize = 4_000;

#[derive(Default)]
struct Desktop {
    has_copied: bool,
}

impl State for Desktop {
    /// With X11 and Wayland, a child of this process holds the copied text.
    fn is_in_use(&self) -> bool {
        self.has_copied
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ReadClipboard {}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct WriteClipboard {
    /// The text to copy. An empty text clears the clipboard.
    text: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Notify {
    /// The text of the notification.
    message: String,
    /// Its title. Default: `Fleet`.
    title: Option<String>,
}

/// A new session.
pub(crate) fn server() -> Box<dyn Server> {
    let tools = Toolset::new(Desktop::default())
        .tool("readClipboard", "Returns the `text` of the clipboard, which is empty if it has none.", read_clipboard)
        .tool("writeClipboard", "Copies text to the clipboard.", write_clipboard)
        .tool("notify", "Shows a notification on the desktop.", notify);
    Box::new(tools)
}

fn read_clipboard(_: &mut Desktop, _: ReadClipboard, _: &Call) -> Result<Value, Failure> {
    let result = json!({"text": run(&desktop::read_clipboard(), "")?});
    check_size("the text of the clipboard", &result.to_string(), CLIPBOARD_BYTES_MAX)?;
    Ok(result)
}

fn write_clipboard(state: &mut Desktop, WriteClipboard { text }: WriteClipboard, _: &Call) -> Result<Value, Failure> {
    check_size("`text`", &text, CLIPBOARD_BYTES_MAX)?;
    run(&desktop::write_clipboard(), &text)?;
    state.has_copied = !text.is_empty();
    Ok(json!({}))
}

fn notify(_: &mut Desktop, Notify { message, title }: Notify, _: &Call) -> Result<Value, Failure> {
    let title = title.filter(|title| !title.is_empty()).unwrap_or_else(|| "Fleet".to_owned());
    check_size("`title`", &title, NOTIFICATION_BYTES_MAX)?;
    check_size("`message`", &message, NOTIFICATION_BYTES_MAX)?;
    run(&desktop::notify(&title, &message), "")?;
    Ok(json!({}))
}

fn check_size(name: &str, text: &str, bytes_max: usize) -> Result<(), Failure> {
    if text.len() > bytes_max {
        return Err(Failure::invalid(format!("{name} exceeds {bytes_max} bytes")));
    }
    Ok(())
}

/// Runs a program and returns its output.
fn run(invocation: &Invocation, input: &str) -> Result<String, Failure> {
    let Invocation { program, package, signs_of_empty, .. } = invocation;
    let failed = |cause: &str| Failure::new(FailureKind::Failed, format!("cannot run `{program}`: {cause}"));
    if let Some(reason) = desktop::obstacle() {
        return Err(failed(&reason));
    }
    let mut command = Command::new(program);
    command.args(&invocation.arguments).envs(invocation.variables.clone());
    match program::run(&mut command, input, TIME_LIMIT, CLIPBOARD_BYTES_MAX) {
        Ok(Ended { status, output, .. }) if status.success() => Ok(output),
        Ok(Ended { errors, .. }) if signs_of_empty.iter().any(|sign| errors.contains(sign)) => Ok(String::new()),
        Ok(Ended { status, errors, .. }) => Err(failed(&format!("{status}: {:.500}", errors.trim()))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(failed(&format!("it is missing; install {package}")))
        }
        Err(error) => Err(Failure::io(format!("run `{program}`"), &error)),
    }
}

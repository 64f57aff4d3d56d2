//! The server `desktop`. All tools are declared everywhere. `seat` implements most of them, on X11 and on Windows. The
//! notifications, and the clipboard except on Windows, use the programs of each system.

#[cfg(any(windows, test))]
mod labels;
mod platform;
// Without a window system, the arguments only give the schemas.
#[cfg_attr(not(any(windows, all(feature = "x11", target_os = "linux"))), allow(dead_code))]
mod request;
#[cfg(any(windows, all(feature = "x11", target_os = "linux")))]
mod seat;
#[cfg(any(windows, test))]
#[cfg_attr(not(windows), allow(dead_code))]
mod selector;
#[cfg(not(any(windows, all(feature = "x11", target_os = "linux"))))]
mod unsupported;
#[cfg(all(feature = "x11", target_os = "linux"))]
mod x11;

use std::io;
use std::process::Command;
use std::time::Duration;

use fleet_tool_server::{Call, Failure, FailureKind, Reply, Server, State, Toolset};
use fleet_tool_support::platform::display;
use fleet_tool_support::program::{self, Ended};
use request::controls::ControlRequest;
use request::{Nothing, Request, Scope};
use schemars::JsonSchema;
#[cfg(any(windows, all(feature = "x11", target_os = "linux")))]
use seat::Session;
use serde::Deserialize;
use serde_json::{Value, json};
#[cfg(not(any(windows, all(feature = "x11", target_os = "linux"))))]
use unsupported::Session;

use crate::platform::{Invocation, can_reserve_display, controls_obstacle, seat_obstacle};

const TIME_LIMIT: Duration = Duration::from_secs(20);
const CLIPBOARD_BYTES_MAX: usize = 1_000_000;
const NOTIFICATION_BYTES_MAX: usize = 4_000;

#[derive(Default)]
struct Desktop {
    /// The text that this session has last put on the clipboard.
    copied: String,
    session: Session,
}

impl State for Desktop {
    /// With X11 and Wayland, a child of this process holds the copied text.
    fn is_in_use(&self) -> bool {
        !self.copied.is_empty() || self.session.has_display()
    }
}

impl Desktop {
    /// The copied text may be a secret, so it must be gone before another job gets the display.
    fn withdraw_copy(&mut self) -> Result<(), Failure> {
        if !self.copied.is_empty() {
            platform::clipboard::withdraw(&self.copied)?;
            self.copied.clear();
        }
        Ok(())
    }
}

impl Drop for Desktop {
    fn drop(&mut self) {
        if self.withdraw_copy().is_err() {
            report_remaining_copy();
        }
    }
}

/// The robot looks for these words, and warns in its log.
fn report_remaining_copy() {
    log("copied data may remain on the clipboard");
}

/// Notes something that does not change a result.
fn log(line: &str) {
    let _closed = io::Write::write_all(&mut io::stderr(), format!("{line}\n").as_bytes());
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ReadClipboard {
    /// The longest wait for the display in seconds. Default: 60.
    timeout_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct WriteClipboard {
    /// The text to copy. An empty text clears the clipboard.
    text: String,
    /// The longest wait for the display in seconds. Default: 60.
    timeout_seconds: Option<f64>,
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
pub fn server() -> Box<dyn Server> {
    let tools = Toolset::new(Desktop::default())
        .tool("readClipboard", "Returns the `text` of the clipboard, which is empty if it has none.", read_clipboard)
        .tool("writeClipboard", "Copies text to the clipboard.", write_clipboard)
        .tool("notify", "Shows a notification on the desktop.", notify);
    Box::new(with_controls(with_screen(with_input(with_windows(tools)))))
}

fn with_windows(tools: Toolset<Desktop>) -> Toolset<Desktop> {
    tools
        .tool(
            "start",
            "Starts a program, and returns its `processId` and `window`. It ends with the session.",
            at_seat(Request::Start),
        )
        .needs(seat_obstacle)
        .tool("stop", "Ends a program that the job has started, without saving.", at_seat(Request::Stop))
        .needs(seat_obstacle)
        .tool("release", "Ends the job's programs, and frees the display for other jobs.", release)
        .needs(seat_obstacle)
        .tool("windows", "Returns the open `windows`, and the size of the `screen`.", at_seat(Request::Windows))
        .needs(seat_obstacle)
        .tool("waitForWindow", "Waits until a window is open or gone, and returns it.", at_seat(Request::WaitForWindow))
        .needs(seat_obstacle)
        .tool(
            "activateWindow",
            "Brings a window to the front, and gives it the focus.",
            at_seat(Request::ActivateWindow),
        )
        .needs(seat_obstacle)
        .tool("moveWindow", "Changes the position or size of a window.", at_seat(Request::MoveWindow))
        .needs(seat_obstacle)
        .tool("setWindowState", "Minimizes, maximizes or restores a window.", at_seat(Request::SetWindowState))
        .needs(seat_obstacle)
        .tool("closeWindow", "Closes a window.", at_seat(Request::CloseWindow))
        .needs(seat_obstacle)
}

fn with_input(tools: Toolset<Desktop>) -> Toolset<Desktop> {
    tools
        .tool("type", "Types text into a window.", at_seat(Request::Type))
        .needs(seat_obstacle)
        .tool("press", "Presses a key or a combination in a window.", at_seat(Request::Press))
        .needs(seat_obstacle)
        .tool("click", "Clicks a point, an image or a text.", at_seat(Request::Click))
        .needs(seat_obstacle)
        .tool("moveMouse", "Moves the mouse to a point, an image or a text.", at_seat(Request::MoveMouse))
        .needs(seat_obstacle)
        .tool("drag", "Drags from a point, an image or a text to another point.", at_seat(Request::Drag))
        .needs(seat_obstacle)
        .tool("scroll", "Turns the mouse wheel over a window, point, image or text.", at_seat(Request::Scroll))
        .needs(seat_obstacle)
        .tool("mousePosition", "Returns `x` and `y` of the mouse.", at_seat(Request::MousePosition))
        .needs(seat_obstacle)
}

fn with_screen(tools: Toolset<Desktop>) -> Toolset<Desktop> {
    tools
        .tool("screenshot", "Takes a picture of the screen, a window or an area.", at_seat(Request::Screenshot))
        .needs(seat_obstacle)
        .tool("find", "Returns the `matches` of an image or a text on the screen.", at_seat(Request::Find))
        .needs(seat_obstacle)
        .tool(
            "wait",
            "Waits until an image or a text is shown or gone, and returns its `matches`.",
            at_seat(Request::Wait),
        )
        .needs(seat_obstacle)
        .tool("readText", "Recognizes the `text` of the screen, a window or an area.", at_seat(Request::ReadText))
        .needs(|| seat_obstacle().or_else(fleet_ocr::obstacle))
}

fn with_controls(tools: Toolset<Desktop>) -> Toolset<Desktop> {
    tools
        .tool(
            "snapshot",
            "Lists the `controls` of a window, each with its `selector`. Windows only.",
            at_control(ControlRequest::Snapshot),
        )
        .needs(controls_obstacle)
        .tool(
            "findControls",
            "Returns the matching `controls` and their `count`. Windows only.",
            at_control(ControlRequest::Find),
        )
        .needs(controls_obstacle)
        .tool(
            "waitForControl",
            "Waits until a control is visible, enabled or gone. Windows only.",
            at_control(ControlRequest::Wait),
        )
        .needs(controls_obstacle)
        .tool("clickControl", "Clicks a control. Windows only.", at_control(ControlRequest::Click))
        .needs(controls_obstacle)
        .tool(
            "typeInControl",
            "Types text into a field, and verifies it. Windows only.",
            at_control(ControlRequest::Type),
        )
        .needs(controls_obstacle)
        .tool(
            "readControl",
            "Returns `text`, `checked`, `options` and `selected` of a control. Windows only.",
            at_control(ControlRequest::Read),
        )
        .needs(controls_obstacle)
        .tool(
            "selectInControl",
            "Selects an option of a list, combo box or tab control. Windows only.",
            at_control(ControlRequest::Select),
        )
        .needs(controls_obstacle)
        .tool("checkControl", "Sets a check box or radio button. Windows only.", at_control(ControlRequest::Check))
        .needs(controls_obstacle)
}

fn at_control<A>(request: fn(A) -> ControlRequest) -> impl Fn(&mut Desktop, A, &Call) -> Result<Reply, Failure> {
    move |desktop, arguments, _| desktop.session.perform(Request::Control(request(arguments)))
}

fn at_seat<A>(request: fn(A) -> Request) -> impl Fn(&mut Desktop, A, &Call) -> Result<Reply, Failure> {
    move |desktop, arguments, _| desktop.session.perform(request(arguments))
}

fn release(state: &mut Desktop, arguments: Nothing, _: &Call) -> Result<Reply, Failure> {
    state.withdraw_copy()?;
    state.session.perform(Request::Release(arguments))
}

fn read_clipboard(
    state: &mut Desktop,
    ReadClipboard { timeout_seconds }: ReadClipboard,
    _: &Call,
) -> Result<Value, Failure> {
    let text = if can_reserve_display() && !state.session.has_display() {
        Session::between_jobs(timeout_seconds, platform::clipboard::read)?
    } else {
        platform::clipboard::read()?
    };

    let result = json!({"text": text});
    check_size("the text of the clipboard", &result.to_string(), CLIPBOARD_BYTES_MAX)?;
    Ok(result)
}

fn write_clipboard(
    state: &mut Desktop,
    WriteClipboard { text, timeout_seconds }: WriteClipboard,
    _: &Call,
) -> Result<Value, Failure> {
    check_size("`text`", &text, CLIPBOARD_BYTES_MAX)?;
    if can_reserve_display() {
        state.session.perform(Request::Reserve(Scope { timeout_seconds, ..Scope::default() }))?;
    } else {
        log("all jobs on this machine share the clipboard, so another job may read or replace its text");
    }

    platform::clipboard::write(&text)?;
    state.copied = text;
    Ok(json!({}))
}

fn notify(_: &mut Desktop, Notify { message, title }: Notify, _: &Call) -> Result<Value, Failure> {
    let title = title.filter(|title| !title.is_empty()).unwrap_or_else(|| "Fleet".to_owned());
    check_size("`title`", &title, NOTIFICATION_BYTES_MAX)?;
    check_size("`message`", &message, NOTIFICATION_BYTES_MAX)?;
    run(&platform::notify(&title, &message), "")?;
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
    if let Some(reason) = display::desktop_obstacle() {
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

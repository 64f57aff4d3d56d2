//! The arguments of the tools for programs, windows, keyboard, mouse and screen. Every system declares the same ones.

#[cfg_attr(not(windows), allow(dead_code))]
pub(crate) mod controls;

use std::path::PathBuf;

use fleet_tool_support::joined::Joined;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The arguments of a tool that works in a window.
pub(super) type Scoped<T> = Joined<T, Scope>;
/// The arguments of a tool that looks for an image or a text.
pub(super) type Searching<T> = Joined<Sought, Scoped<T>>;
/// The arguments of a tool for the mouse.
pub(super) type AtPoint<T> = Joined<Place, Searching<T>>;

/// A call of one of these tools.
pub(super) enum Request {
    Start(Start),
    Stop(Stop),
    /// The first step of `writeClipboard`.
    Reserve(Scope),
    Release(Nothing),
    Windows(Scope),
    WaitForWindow(Scoped<WaitForWindow>),
    ActivateWindow(Scope),
    MoveWindow(Scoped<MoveWindow>),
    SetWindowState(Scoped<SetWindowState>),
    CloseWindow(Scoped<CloseWindow>),
    Type(Scoped<Type>),
    Press(Scoped<Press>),
    Click(AtPoint<Click>),
    MoveMouse(AtPoint<Nothing>),
    Drag(AtPoint<Drag>),
    Scroll(AtPoint<Scroll>),
    MousePosition(Nothing),
    Screenshot(Scoped<Screenshot>),
    Find(Searching<Nothing>),
    Wait(Searching<Wait>),
    ReadText(Scoped<ReadText>),
    Control(#[cfg_attr(not(windows), allow(dead_code))] controls::ControlRequest),
}

/// The arguments that choose a window, and the time to wait.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Scope {
    /// The title of the window, or a part of it.
    pub(super) window: Option<String>,
    /// The `class` of the window, which names its program.
    pub(super) window_class: Option<String>,
    /// The `id` of the window, from an earlier result.
    pub(super) window_id: Option<u32>,
    /// The longest wait in seconds. Default: 60.
    pub(super) timeout_seconds: Option<f64>,
}

/// A rectangle in pixels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Area {
    /// Its left edge.
    pub(super) x: i32,
    /// Its top edge.
    pub(super) y: i32,
    /// Its width in pixels.
    pub(super) width: u16,
    /// Its height in pixels.
    pub(super) height: u16,
}

/// Text, or a number that stands for its text. Cells of spreadsheets are often numbers.
#[derive(Deserialize, JsonSchema)]
#[serde(untagged, expecting = "it must be a text or a number")]
pub(super) enum Text {
    String(String),
    Number(serde_json::Number),
}

impl Text {
    pub(super) fn written(&self) -> String {
        match self {
            Self::String(text) => text.clone(),
            Self::Number(number) => number.to_string(),
        }
    }
}

/// The arguments that describe an image or a text on the screen.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Sought {
    /// The path of a PNG file with the image to look for.
    pub(super) image: Option<PathBuf>,
    /// The whole label or line to look for.
    pub(super) text: Option<Text>,
    /// With `text`: whether it may also be some words of a longer label. Default: false.
    pub(super) partial: Option<bool>,
    /// Look only in this part of the window or screen.
    pub(super) area: Option<Area>,
    /// With `image`: the allowed difference of a color value, from 0 to 100. Default: 16.
    pub(super) tolerance: Option<u8>,
    /// With `text`: its language, such as `deu`. Default: `eng`.
    pub(super) language: Option<String>,
}

/// The arguments that choose a point, in addition to [`Sought`].
#[derive(Deserialize, JsonSchema)]
pub(super) struct Place {
    /// Pixels from the left edge of the window or screen.
    pub(super) x: Option<i16>,
    /// Pixels from the top edge of the window or screen.
    pub(super) y: Option<i16>,
    /// The match to use if the image or text has several, from 0 in reading order.
    pub(super) index: Option<usize>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Nothing {}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Start {
    /// The name or path of the program, without arguments.
    pub(super) program: PathBuf,
    /// Its arguments. No shell interprets them.
    pub(super) arguments: Option<Vec<String>>,
    /// Its working folder.
    pub(super) folder: Option<PathBuf>,
    /// The title of the new window to wait for, or a part of it. Default: any window of the program.
    pub(super) window: Option<String>,
    /// Whether to wait for a new window. Default: true.
    pub(super) wait: Option<bool>,
    /// The longest wait in seconds. Default: 60.
    pub(super) timeout_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Stop {
    /// The `processId` that `desktop.start` has returned.
    pub(super) process_id: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum WindowState {
    Normal,
    Minimized,
    Maximized,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum Button {
    Left,
    Middle,
    Right,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
pub(super) enum Modifier {
    Alt,
    Control,
    Meta,
    Shift,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct WaitForWindow {
    /// Wait until there is no such window. Default: false.
    pub(super) gone: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct MoveWindow {
    /// The new left edge of its content on the screen.
    pub(super) x: Option<i16>,
    /// The new top edge of its content on the screen.
    pub(super) y: Option<i16>,
    /// The new width in pixels.
    pub(super) width: Option<u16>,
    /// The new height in pixels.
    pub(super) height: Option<u16>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct SetWindowState {
    /// The new state of the window.
    pub(super) state: WindowState,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct CloseWindow {
    /// End the program, or with X11 disconnect it, without saving. Default: false.
    pub(super) force: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Type {
    /// The text to type. A line break presses Enter.
    pub(super) text: Text,
    /// The pause between two characters in seconds. Default: 0.
    pub(super) delay_seconds: Option<f64>,
    /// Send the keys to any window that has the focus. Default: false.
    pub(super) any_window: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Press {
    /// A key or a combination, such as `Enter` or `Control+s`.
    pub(super) key: String,
    /// How often to press it, up to 1000. Default: 1.
    pub(super) count: Option<u16>,
    /// Send the keys to any window that has the focus. Default: false.
    pub(super) any_window: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Click {
    /// The mouse button. Default: `left`.
    pub(super) button: Option<Button>,
    /// The number of clicks, up to 3; 2 is a double click. Default: 1.
    pub(super) count: Option<u8>,
    /// The keys to hold meanwhile.
    pub(super) modifiers: Option<Vec<Modifier>>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Drag {
    /// Where to drop: pixels from the left edge of the window or screen.
    pub(super) to_x: i16,
    /// Where to drop: pixels from the top edge of the window or screen.
    pub(super) to_y: i16,
    /// The mouse button. Default: `left`.
    pub(super) button: Option<Button>,
    /// The keys to hold meanwhile.
    pub(super) modifiers: Option<Vec<Modifier>>,
    /// The time of the movement in seconds, up to 10. Default: 0.3.
    pub(super) duration_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Scroll {
    /// Steps of the wheel downwards, up to 1000; negative for upwards.
    pub(super) down: Option<i16>,
    /// Steps to the right, up to 1000; negative for the left.
    pub(super) right: Option<i16>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Screenshot {
    /// Only this part of the window or screen.
    pub(super) area: Option<Area>,
    /// Also write the image to this PNG file.
    pub(super) path: Option<PathBuf>,
    /// The name of the job's file. Default: the name in `path`, or `screenshot.png`.
    pub(super) file_name: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Wait {
    /// Wait until the image or text has disappeared. Default: false.
    pub(super) gone: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ReadText {
    /// Only this part of the window or screen.
    pub(super) area: Option<Area>,
    /// The language of the text, such as `deu`. Default: `eng`.
    pub(super) language: Option<String>,
}

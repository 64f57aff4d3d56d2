//! The arguments of the tools for controls.

use fleet_tool_support::joined::Joined;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Click, Nothing, Scoped, Text};

/// The arguments of a tool that works on a control.
pub(crate) type AtControl<T> = Joined<Target, Scoped<T>>;

/// A call of one of these tools.
pub(crate) enum ControlRequest {
    Snapshot(Scoped<Snapshot>),
    Find(AtControl<Nothing>),
    Wait(AtControl<WaitForControl>),
    Click(AtControl<Click>),
    Type(AtControl<TypeInControl>),
    Read(AtControl<Nothing>),
    Select(AtControl<SelectInControl>),
    Check(AtControl<CheckControl>),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Api {
    #[default]
    Win32,
    Uia,
}

/// The arguments that choose a control.
#[derive(Default, Deserialize, JsonSchema)]
pub(crate) struct Target {
    /// The control, as `desktop.snapshot` lists it, such as `type=button name="Replace All"`.
    pub(crate) selector: Option<String>,
    /// The whole name of the control. A field has the name of its label.
    pub(crate) name: Option<Text>,
    /// Its type, such as `button`, `edit`, `checkBox` or `comboBox`.
    #[serde(rename = "type")]
    pub(crate) kind: Option<String>,
    /// The name of its class.
    pub(crate) class: Option<String>,
    /// Its automation id, or with `win32` its number.
    pub(crate) id: Option<Text>,
    /// The match to use if there are several, from 0.
    pub(crate) index: Option<usize>,
    /// How to find controls: as Win32 windows, or through UI Automation. Default: `win32`.
    pub(crate) api: Option<Api>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Snapshot {
    /// How to find controls: as Win32 windows, or through UI Automation. Default: `win32`.
    pub(crate) api: Option<Api>,
    /// The number of controls to skip. Default: 0.
    pub(crate) offset: Option<usize>,
    /// The most controls to return. Default: 200.
    pub(crate) limit: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ControlState {
    Visible,
    Enabled,
    Gone,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct WaitForControl {
    /// The state to wait for. Default: `visible`.
    pub(crate) state: Option<ControlState>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct TypeInControl {
    /// The text to type.
    pub(crate) text: Text,
    /// Replace the text of the field, instead of adding to its end. Default: true.
    pub(crate) clear: Option<bool>,
    /// Fail unless the field then has exactly the expected text. Default: true.
    pub(crate) verify: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SelectInControl {
    /// The whole text of the option.
    pub(crate) option: Option<Text>,
    /// The position of the option, from 0.
    pub(crate) position: Option<usize>,
    /// Whether a list keeps its other selected options. Default: false.
    pub(crate) add: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CheckControl {
    /// The new state. Default: true.
    pub(crate) checked: Option<bool>,
}

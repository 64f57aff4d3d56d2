//! The arguments of the browser tools. The comment of a field is its help in forms.

use std::path::PathBuf;
use std::time::Duration;

use fleet_tool_server::files::table::{Column, DateOrder, Decimal, DoubtfulRows};
use fleet_tool_server::{BrowserDefaults, Failure};
use fleet_tool_support::joined::Joined;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::cookies::Cookie;

const TIMEOUT_SECONDS_MAX: f64 = 3_600.0;

/// Arguments with a time limit.
pub(super) trait Timed {
    fn timeout_seconds(&self) -> Option<f64>;

    fn limit(&self) -> Result<Duration, Failure> {
        let default = Duration::from_millis(BrowserDefaults::of_process()?.timeout_ms);
        match self.timeout_seconds().unwrap_or(default.as_secs_f64()) {
            seconds @ 0.0..=TIMEOUT_SECONDS_MAX => Ok(Duration::from_secs_f64(seconds)),
            _ => Err(Failure::invalid(format!("`timeoutSeconds` must be between 0 and {TIMEOUT_SECONDS_MAX}"))),
        }
    }
}

macro_rules! timed {
    ($($arguments:ty),+) => {
        $(impl Timed for $arguments {
            fn timeout_seconds(&self) -> Option<f64> {
                self.timeout_seconds
            }
        })+
    };
}

timed!(Open, Limit, Tab, Evaluate, Pdf, CookieFilter, SetCookies, Target);

/// The arguments of a tool that works on an element: those that choose it, and the tool's own.
pub(super) type OnElement<Own> = Joined<Target, Own>;

impl<Own> Timed for OnElement<Own> {
    fn timeout_seconds(&self) -> Option<f64> {
        self.0.timeout_seconds
    }
}

/// The arguments that choose an element, and the time to wait for it.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Target {
    /// The element as one text: CSS, `text=Save`, `label=Email`, `role=button[name="Save"]`, `xpath=...` or `//...`.
    pub(super) selector: Option<String>,
    /// The element's ARIA role, such as `button`, `link`, `textbox` or `checkbox`.
    pub(super) role: Option<String>,
    /// With `role`: the element's whole accessible name, such as the text of a button.
    pub(super) name: Option<String>,
    /// The whole text of the element, or one of its lines or cells. For a part, use `selector` with `text=/part/i`.
    pub(super) text: Option<String>,
    /// The whole label or placeholder of a form field.
    pub(super) label: Option<String>,
    /// A CSS selector.
    pub(super) css: Option<String>,
    /// An XPath expression.
    pub(super) xpath: Option<String>,
    /// Whether `name`, `text` and `label` must also match in case and in marks such as an asterisk. Default: false.
    pub(super) exact: Option<bool>,
    /// Which of several matches to use: 0 is the first, -1 the last. Default: several are an error.
    pub(super) index: Option<i32>,
    /// It changes nothing. Stored workflows have it.
    #[serde(rename = "strict")]
    #[schemars(extend("deprecated" = true))]
    pub(super) _strict: Option<bool>,
    /// The selector of the `iframe` that contains the element. Separate nested frames with ` >>> `.
    pub(super) frame: Option<String>,
    /// Time limit of the call. Default: 30.
    pub(super) timeout_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Open {
    /// The address of the page. Without it, the call only starts the browser or opens an empty tab.
    pub(super) url: Option<String>,
    /// Whether to open a new tab. Default: false.
    pub(super) new_tab: Option<bool>,
    /// When the page is ready. Default: `load`.
    pub(super) wait_until: Option<Readiness>,
    /// Whether an HTTP status of 400 or above is no error, here and for the pages that later actions open. Default: false.
    pub(super) allow_error_status: Option<bool>,
    /// At the browser's start: whether it runs without a window. Default: true.
    pub(super) headless: Option<bool>,
    /// At the browser's start: the size of pages. Default: 1280 by 800.
    pub(super) viewport: Option<Viewport>,
    /// At the browser's start: its `User-Agent` header.
    pub(super) user_agent: Option<String>,
    /// At the browser's start: the preferred language of pages, such as `de-DE`.
    pub(super) language: Option<String>,
    /// At the browser's start: the time zone of pages, such as `Europe/Berlin`. Default: that of the machine.
    pub(super) timezone: Option<String>,
    /// At the browser's start: a proxy server, such as `http://proxy:3128`.
    pub(super) proxy: Option<String>,
    /// At the browser's start: whether to accept invalid certificates. Default: false.
    pub(super) ignore_certificate_errors: Option<bool>,
    /// The addresses of the sites whose pages may call this machine and its private network.
    pub(super) local_network: Option<Vec<String>>,
    /// At the browser's start: the file from which to restore a sign-in, and to which `saveSignIn` writes it.
    pub(super) sign_in_file: Option<PathBuf>,
    /// With `signInFile`: the key that encrypts it, with at least 16 characters. Take it from a secret.
    pub(super) sign_in_key: Option<String>,
    /// Time limit of the call. Default: 30.
    pub(super) timeout_seconds: Option<f64>,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Viewport {
    /// Width in pixels.
    pub(super) width: u16,
    /// Height in pixels.
    pub(super) height: u16,
}

/// The stages of loading a page, in their order.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Readiness {
    Commit,
    DomContentLoaded,
    #[default]
    Load,
    NetworkIdle,
}

/// The arguments of tools that need only a time limit.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Limit {
    /// Time limit of the call. Default: 30.
    pub(super) timeout_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Nothing {}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Click {
    /// The mouse button. Default: `left`.
    pub(super) button: Option<Button>,
    /// The number of clicks, up to 3; 2 is a double click. Default: 1.
    pub(super) count: Option<u8>,
    /// When a page that the click opens is ready. Default: `load`.
    pub(super) wait_until: Option<Readiness>,
}

#[derive(Clone, Copy, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Button {
    #[default]
    Left,
    Right,
    Middle,
}

/// Text, or a value that stands for its text. Cells of spreadsheets are often numbers.
#[derive(Deserialize, JsonSchema)]
#[serde(untagged, expecting = "`value` must be a text, a number or a boolean")]
pub(super) enum Text {
    String(String),
    Number(serde_json::Number),
    Boolean(bool),
}

impl Text {
    pub(super) fn into_string(self) -> String {
        match self {
            Self::String(text) => text,
            Self::Number(number) => number.to_string(),
            Self::Boolean(boolean) => boolean.to_string(),
        }
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Type {
    /// The text to enter. Dates are written as `2030-12-31`.
    pub(super) value: Text,
    /// Whether to replace the content of the field. Default: true.
    pub(super) clear: Option<bool>,
    /// Whether to press a key for each character, for fields that react to keys. Default: false.
    pub(super) key_by_key: Option<bool>,
    /// A key to press afterwards, such as `Enter` or `Tab`.
    pub(super) press: Option<String>,
    /// Whether to fail if the field does not keep the text. It may format it. Default: true.
    pub(super) verify: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Press {
    /// A key with optional modifiers, such as `Enter`, `ArrowDown` or `Control+a`.
    pub(super) key: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Select {
    /// The value or text of the option.
    pub(super) value: Option<Text>,
    /// The values or texts of several options, for a list that allows several.
    pub(super) values: Option<Vec<Text>>,
    /// The position of the option, from 0.
    pub(super) position: Option<u32>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Check {
    /// The wanted state. Default: true.
    pub(super) checked: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Wait {
    /// The wanted state of the element. Default: `visible`.
    pub(super) state: Option<ElementState>,
    /// Text that the page's URL must contain; `*` stands for any characters.
    pub(super) url: Option<String>,
    /// A whole path that the page must have left, such as `/orders/new`; `*` stands for an id.
    pub(super) not_path: Option<String>,
    /// The wanted stage of loading. Default without an element: `load`.
    pub(super) wait_until: Option<Readiness>,
    /// Whether to return `found: false` at the time limit instead of failing. Default: false.
    pub(super) optional: Option<bool>,
}

#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum ElementState {
    #[default]
    Visible,
    Hidden,
    Enabled,
    Attached,
    Detached,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Read {
    /// The part of the element to read. Default: `text`.
    pub(super) property: Option<Property>,
    /// The name of an attribute to read instead, such as `href`.
    pub(super) attribute: Option<String>,
    /// Whether to read all matches, without waiting for one. Default: false.
    pub(super) all: Option<bool>,
    /// The number of characters to skip; with `all`, of matches.
    pub(super) offset: Option<u32>,
    /// The most characters to return; with `all`, the most matches.
    pub(super) limit: Option<u32>,
}

#[derive(Clone, Copy, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Property {
    #[default]
    Text,
    Value,
    Html,
    OuterHtml,
    Checked,
    Visible,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Table {
    /// Whether the table begins with the names of its columns. If not, they are `column1` and so on. Default: they are found.
    pub(super) header: Option<bool>,
    /// The columns that the table must have, in any letter case. Each is a name, or an object with `name` and the `type`
    /// text, number or date. With `header: false`, they name the columns in order.
    pub(super) columns: Option<Vec<Column>>,
    /// The decimal mark in columns of the type number. Default: the one that the column shows.
    pub(super) decimal: Option<Decimal>,
    /// The order of day and month in columns of the type date. Default: the one that the column shows.
    pub(super) date_order: Option<DateOrder>,
    /// What to do with a row that may be a heading, a note or a total. Default: `fail`.
    pub(super) doubtful_rows: Option<DoubtfulRows>,
    /// The selector of the link or button that shows the next page of the table.
    pub(super) next: Option<String>,
    /// The most pages to read. Default: all, up to 100.
    pub(super) max_pages: Option<u32>,
    /// The number of rows to skip.
    pub(super) offset: Option<usize>,
    /// The most rows to return.
    pub(super) limit: Option<usize>,
    /// Whether to wait until the page's requests for data have ended. Default: true.
    pub(super) wait_for_requests: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Screenshot {
    /// Whether to include the parts of the page that need scrolling. Default: false.
    pub(super) full_page: Option<bool>,
    /// The name of the job's file. Default: the name in `path`, or `screenshot.png`.
    pub(super) file_name: Option<String>,
    /// A file to write too. Its ending chooses the format: `.png` or `.jpg`.
    pub(super) path: Option<PathBuf>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Download {
    /// The address of the file, instead of an element to click. The request has the browser's cookies.
    pub(super) url: Option<String>,
    /// The file to write, or a folder that exists or ends with `/`.
    pub(super) path: Option<PathBuf>,
    /// Whether to store the file with the job. Default: true without `path`.
    pub(super) keep: Option<bool>,
    /// The name of the file. Default: the name that the site suggests.
    pub(super) file_name: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Upload {
    /// The file to choose.
    pub(super) path: Option<PathBuf>,
    /// Several files to choose.
    pub(super) paths: Option<Vec<PathBuf>>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Dialog {
    /// Whether to choose OK and not Cancel. Default: true.
    pub(super) accept: Option<bool>,
    /// The text to enter into a prompt.
    pub(super) text: Option<String>,
    /// Whether this applies to all later dialogs and not only the next. Default: false.
    pub(super) always: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Tab {
    /// The position of the tab in the order of opening: 0 is the first, -1 the last.
    pub(super) index: Option<i32>,
    /// Text that the tab's URL contains; `*` stands for any characters.
    pub(super) url: Option<String>,
    /// Text that the tab's title contains; `*` stands for any characters.
    pub(super) title: Option<String>,
    /// Time limit of the call. Default: 30.
    pub(super) timeout_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Evaluate {
    /// JavaScript: an expression, a function of `argument`, or statements with `return`.
    pub(super) script: String,
    /// Data for the script, which reads it as `argument`.
    pub(super) argument: Option<Value>,
    /// The selector of the `iframe` in which the script runs.
    pub(super) frame: Option<String>,
    /// Time limit of the call. Default: 30.
    pub(super) timeout_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct TypeCode {
    /// The key for authenticator apps, or the `otpauth://` URL of its QR code. Take it from a secret.
    pub(super) secret: String,
    /// The length of a code: 6, 7 or 8. Default: that of the URL, or 6.
    pub(super) digits: Option<u8>,
    /// The seconds for which a code is valid. Default: those of the URL, or 30.
    pub(super) period: Option<u16>,
    /// The hash function of the codes. Default: that of the URL, or `sha1`.
    pub(super) algorithm: Option<Algorithm>,
    /// A key to press afterwards, such as `Enter`.
    pub(super) press: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Algorithm {
    Sha1,
    Sha256,
    Sha512,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Scroll {
    /// The edge to scroll to. Without `to` and a distance, the element is brought into view.
    pub(super) to: Option<Edge>,
    /// The pixels to scroll to the right; negative is to the left.
    pub(super) by_x: Option<i32>,
    /// The pixels to scroll down; negative is up.
    pub(super) by_y: Option<i32>,
}

#[derive(Clone, Copy, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Edge {
    Top,
    Bottom,
    Left,
    Right,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Drag {
    /// The selector of the element to drop on, in the same frame.
    pub(super) to: Option<String>,
    /// The pixels to the right of the middle of `to`, or without it, of the start. Negative is to the left.
    pub(super) by_x: Option<i32>,
    /// The pixels below the middle of `to`, or without it, below the start. Negative is above.
    pub(super) by_y: Option<i32>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Snapshot {
    /// The number of entries to skip.
    pub(super) offset: Option<usize>,
    /// The most entries to return.
    pub(super) limit: Option<usize>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Pdf {
    /// The file to write, or a folder that exists or ends with `/`.
    pub(super) path: Option<PathBuf>,
    /// Whether to store the file with the job. Default: true without `path`.
    pub(super) keep: Option<bool>,
    /// The name of the file. Default: the name in `path`, or `page.pdf`.
    pub(super) file_name: Option<String>,
    /// The size of the paper. Default: the size that the page's styles set, or `a4`.
    pub(super) paper: Option<Paper>,
    /// Whether the paper is wider than high. Default: false.
    pub(super) landscape: Option<bool>,
    /// The margin on each side in millimeters, unless the page's styles set one. Default: 10.
    pub(super) margin_mm: Option<f64>,
    /// The size of the content, from 0.1 to 2. Default: 1.
    pub(super) scale: Option<f64>,
    /// Whether to print background colors and images. Default: true.
    pub(super) background: Option<bool>,
    /// The pages to print, such as `1-3, 5`. Default: all.
    pub(super) pages: Option<String>,
    /// Time limit of the call. Default: 30.
    pub(super) timeout_seconds: Option<f64>,
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) enum Paper {
    A3,
    A4,
    A5,
    Letter,
    Legal,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct CookieFilter {
    /// Only cookies with this name.
    pub(super) name: Option<String>,
    /// Only cookies of exactly this domain, such as `shop.example`.
    pub(super) domain: Option<String>,
    /// Time limit of the call. Default: 30.
    pub(super) timeout_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct SetCookies {
    /// The cookies, each with at least `name` and `value`.
    pub(super) cookies: Vec<Cookie>,
    /// Time limit of the call. Default: 30.
    pub(super) timeout_seconds: Option<f64>,
}

//! The controls of the `win32` API: those that are windows, asked through the messages of the standard classes.

use std::io;

use fleet_windows::desktop::{Change, Question, Window as Handle};

use super::input::{patiently, settle};
use super::{area, native};
use crate::labels;
use crate::seat::area::Point;
use crate::seat::choice::Window;
use crate::seat::controls::{Content, Controls, Item, OPTIONS_MAX, too_many_options};
use crate::seat::problem::{Problem, Step};
use crate::selector::Control;

/// The standard classes in lower case, and their types.
const TYPES: [(&str, &str); 19] = [
    ("button", "button"),
    ("combobox", "comboBox"),
    ("comboboxex32", "comboBox"),
    ("combolbox", "list"),
    ("edit", "edit"),
    ("listbox", "list"),
    ("msctls_progress32", "progressBar"),
    ("msctls_statusbar32", "statusBar"),
    ("msctls_trackbar32", "slider"),
    ("msctls_updown32", "spinner"),
    ("scrollbar", "scrollBar"),
    ("static", "text"),
    ("sysheader32", "header"),
    ("syslink", "hyperlink"),
    ("syslistview32", "list"),
    ("sysmonthcal32", "calendar"),
    ("systabcontrol32", "tab"),
    ("systreeview32", "tree"),
    ("toolbarwindow32", "toolBar"),
];
/// The types that have the name of their label.
const LABELED: [&str; 5] = ["comboBox", "edit", "list", "slider", "tree"];

const BS_OWNERDRAW: u32 = 0xb;
const ES_MULTILINE: u32 = 0x4;
const ES_READONLY: u32 = 0x800;
const ES_WANTRETURN: u32 = 0x1000;
/// The styles of a list that its program draws, and the style with which it still has texts.
const LIST_DRAWING: [u32; 2] = [0x30, 0x40];
const COMBO_DRAWING: [u32; 2] = [0x30, 0x200];

#[derive(Default)]
pub(super) struct Classic {
    /// The controls of the last list.
    handles: Vec<Handle>,
}

impl Classic {
    /// Has `handle` at position 0, if it is a standard combo box or list box.
    pub(super) fn of_list(handle: Handle) -> Option<Self> {
        matches!(base_class(handle).as_str(), "combobox" | "listbox").then(|| Self { handles: vec![handle] })
    }

    /// Has `handle` at position 0, if it is a standard field with several lines in which Enter may submit the form.
    pub(super) fn of_submitting_field(handle: Handle) -> Option<Self> {
        let class = base_class(handle);
        let is_standard = class == "edit" || class.starts_with("richedit");
        (is_standard && passes_enter_on(handle)).then(|| Self { handles: vec![handle] })
    }
}

impl Controls for Classic {
    fn list(&mut self, window: &Window) -> Step<Vec<Control>> {
        let root = Handle(window.id);
        let mut controls: Vec<Control> = Vec::new();
        self.handles = root.descendants();
        self.handles.retain(|handle| handle.is_visible());

        for &handle in &self.handles {
            let around: Vec<Handle> = ancestors(handle).take_while(|parent| *parent != root).collect();
            let mut control = patiently(describe(handle, around.len()))?;
            control.enabled &= root.is_enabled() && around.iter().all(|parent| parent.is_enabled());
            controls.push(control);
        }
        name_fields(&mut controls, &self.handles);

        // A window that has closed has no controls either.
        root.content()?;
        Ok(controls)
    }

    fn read(&self, position: usize) -> Step<Content> {
        let handle = self.handles[position];
        let kind = patiently(kind(handle))?;
        let has_content = matches!(kind, "edit" | "comboBox") && !patiently(is_password(handle, kind))?;
        let is_button = matches!(kind, "checkBox" | "radioButton");

        Ok(Content {
            text: has_content.then(|| patiently(handle.text())).transpose()?,
            checked: match is_button.then(|| patiently(handle.ask(Question::ButtonState))).transpose()? {
                Some(state @ (0 | 1)) => Some(state == 1),
                _ => None,
            },
            is_editable: match kind {
                "edit" => handle.style() & ES_READONLY == 0,
                "comboBox" => handle.descendants().into_iter().any(|part| base_class(part) == "edit"),
                _ => false,
            },
            takes_lines: kind == "edit" && handle.style() & ES_MULTILINE != 0 && !passes_enter_on(handle),
            takes_value: kind == "edit" && passes_enter_on(handle),
            gap: match kind {
                "button" if handle.style() & 0xf == BS_OWNERDRAW => {
                    Some("the program draws this button itself, so `checked` is unknown; use `api: uia`")
                }
                "pane" => Some("it tells only its title; use `api: uia` or `desktop.readText`"),
                _ => None,
            },
        })
    }

    fn items(&self, position: usize) -> Step<Option<Vec<Item>>> {
        let handle = self.handles[position];
        let has_texts = |[drawn, texts]: [u32; 2]| handle.style() & drawn == 0 || handle.style() & texts != 0;
        let is_at = |question, item: usize| Ok::<_, io::Error>(handle.ask(question)? == item.cast_signed());

        match base_class(handle).as_str() {
            "combobox" if has_texts(COMBO_DRAWING) => read_items(handle, Question::ComboCount, |item| {
                Ok(Item { text: handle.combo_item(item)?, is_selected: is_at(Question::ComboSelection, item)? })
            }),
            "listbox" | "combolbox" if has_texts(LIST_DRAWING) => read_items(handle, Question::ListCount, |item| {
                Ok(Item { text: handle.list_item(item)?, is_selected: handle.ask(Question::ListItemState(item))? > 0 })
            }),
            "systabcontrol32" => read_items(handle, Question::TabCount, |item| {
                Ok(Item { text: shown(&handle.tab_item(item)?), is_selected: is_at(Question::TabSelection, item)? })
            }),
            _ => Ok(None),
        }
    }

    fn select(&self, position: usize, item: usize) -> Step<()> {
        let handle = self.handles[position];
        handle.change(match base_class(handle).as_str() {
            "combobox" => Change::SelectComboItem(item),
            "systabcontrol32" => Change::SelectTab(item),
            _ => Change::SelectListItem(item),
        })?;
        settle(handle);
        Ok(())
    }

    fn add_to_selection(&self, position: usize, item: usize) -> Step<()> {
        let handle = self.handles[position];
        if base_class(handle) != "listbox" || !handle.selects_several() {
            return Err(Problem::invalid("the control selects only one option at a time; remove `add`"));
        }
        handle.change(Change::AddToSelection(item))?;
        settle(handle);
        Ok(())
    }

    fn toggle(&self, position: usize) -> Step<()> {
        self.handles[position].change(Change::Click)?;
        settle(self.handles[position]);
        Ok(())
    }

    fn focus(&self, position: usize) -> Step<()> {
        let handle = self.handles[position];
        patiently(handle.ping())?;
        patiently(handle.focus())
    }

    fn has_focus(&self, position: usize) -> Step<bool> {
        Ok(Handle::focused().is_some_and(|focused| self.handles[position].contains(focused)))
    }

    fn select_text(&self, position: usize) -> Step<()> {
        // The field of a combo box is a part of it.
        let handle = self.handles[position];
        Ok(Handle::focused().filter(|part| handle.contains(*part)).unwrap_or(handle).change(Change::SelectText)?)
    }

    fn set_text(&self, position: usize, kept: &str, added: &str) -> Step<()> {
        let handle = self.handles[position];
        patiently(handle.change(if kept.is_empty() { Change::SelectText } else { Change::MoveToEnd }))?;
        Ok(handle.insert(&added.replace('\n', "\r\n"))?)
    }

    fn is_at(&self, position: usize, point: Point) -> Step<bool> {
        let handle = self.handles[position];
        let root = handle.root();
        for parent in ancestors(handle).take_while(|parent| parent.root() == root) {
            if !area(parent.content()?).has(point) {
                return Ok(false);
            }
        }

        let point = native(point);
        let Some(hit) = Handle::at(point) else { return Ok(false) };
        // A click passes through labels and the frames of groups.
        let upper = if hit.contains(handle) { handle } else { hit };
        Ok(handle.contains(hit) || patiently(upper.is_transparent_at(point))?)
    }
}

/// Whether a field has several lines, but leaves Enter to the default button of its dialog.
fn passes_enter_on(field: Handle) -> bool {
    field.style() & (ES_MULTILINE | ES_WANTRETURN) == ES_MULTILINE
}

fn ancestors(handle: Handle) -> impl Iterator<Item = Handle> {
    std::iter::successors(handle.parent(), |parent| parent.parent())
}

/// Gives each field the name of its label.
fn name_fields(controls: &mut [Control], handles: &[Handle]) {
    let parents: Vec<Option<Handle>> = handles.iter().map(|handle| handle.parent()).collect();
    for (position, parent) in parents.iter().enumerate() {
        let field = &controls[position];
        if !field.password && !LABELED.contains(&field.kind) {
            continue;
        }

        let siblings: Vec<&Control> =
            controls.iter().zip(&parents).filter_map(|(other, own)| (own == parent).then_some(other)).collect();
        let name = labels::find(field.area, &siblings).map(|label| label.name.clone());
        controls[position].name = name.unwrap_or_default();
    }
}

fn describe(handle: Handle, depth: usize) -> io::Result<Control> {
    let kind = kind(handle)?;
    let password = is_password(handle, kind)?;
    let name = match kind {
        _ if password || LABELED.contains(&kind) => String::new(),
        "text" if has_no_prefix(handle) => handle.text()?,
        "button" | "checkBox" | "radioButton" | "group" | "text" => shown(&handle.text()?),
        _ => handle.text()?,
    };

    // Windows Forms and Delphi use the handle as the number, so it changes with every start.
    let number = handle.control_id();
    let has_id = ![0, 0xffff, u32::MAX, handle.0].contains(&number);
    Ok(Control {
        name,
        kind,
        class: handle.class(),
        id: if has_id { number.to_string() } else { String::new() },
        area: area(handle.bounds()?),
        visible: true,
        enabled: handle.is_enabled(),
        password,
        depth,
    })
}

fn kind(handle: Handle) -> io::Result<&'static str> {
    let class = base_class(handle);
    Ok(match TYPES.iter().find(|(known, _)| *known == class).map(|(_, kind)| *kind) {
        // The lowest bits are the `BS_` type.
        Some("button") => match handle.style() & 0xf {
            2 | 3 | 5 | 6 => "checkBox",
            4 | 9 => "radioButton",
            7 => "group",
            _ => "button",
        },
        Some(kind) => kind,
        None if handle.is_field()? => "edit",
        None => "pane",
    })
}

fn is_password(handle: Handle, kind: &str) -> io::Result<bool> {
    Ok(matches!(kind, "edit" | "pane") && handle.ask(Question::PasswordCharacter)? != 0)
}

/// Windows Forms has names such as `WindowsForms10.EDIT.app.0.1`.
fn base_class(handle: Handle) -> String {
    let class = handle.base_class().to_lowercase();
    class.strip_prefix("windowsforms").and_then(|rest| rest.split('.').nth(1)).unwrap_or(&class).to_owned()
}

/// Whether a label shows `&` as it is (`SS_NOPREFIX`).
fn has_no_prefix(label: Handle) -> bool {
    label.style() & 0x80 != 0
}

/// A label without the marks of its access keys.
fn shown(label: &str) -> String {
    label.split("&&").map(|part| part.replace('&', "")).collect::<Vec<_>>().join("&")
}

fn read_items(handle: Handle, count: Question, read: impl Fn(usize) -> io::Result<Item>) -> Step<Option<Vec<Item>>> {
    let count = usize::try_from(patiently(handle.ask(count))?);
    let count = count.map_err(|_| Problem::failed("the control does not tell the number of its options"))?;
    if count > OPTIONS_MAX {
        return Err(too_many_options());
    }
    patiently((0..count).map(read).collect::<io::Result<_>>()).map(Some)
}

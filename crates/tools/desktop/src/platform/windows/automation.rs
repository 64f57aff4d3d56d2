//! The controls of the `uia` API: the control view of UI Automation.

use fleet_windows::desktop::Window as Handle;
use uiautomation::patterns::{
    UIExpandCollapsePattern, UIItemContainerPattern, UIScrollItemPattern, UISelectionItemPattern, UISelectionPattern,
    UITextPattern, UITogglePattern, UIValuePattern,
};
use uiautomation::types::{ControlType, ExpandCollapseState, ToggleState, TreeScope, UIProperty};
use uiautomation::{Error, UIAutomation, UIElement};

use super::classic::Classic;
use super::{area, native};
use crate::request::Area;
use crate::seat::area::Point;
use crate::seat::choice::Window;
use crate::seat::controls::{Content, Controls, Item, OPTIONS_MAX, too_many_options};
use crate::seat::problem::{Problem, Step};
use crate::selector::{Control, TYPES};

/// The number of the first of [`TYPES`].
const FIRST_TYPE: i32 = 50_000;
const PROPERTIES: [UIProperty; 9] = [
    UIProperty::AutomationId,
    UIProperty::BoundingRectangle,
    UIProperty::ClassName,
    UIProperty::ControlType,
    UIProperty::IsEnabled,
    UIProperty::IsOffscreen,
    UIProperty::IsPassword,
    UIProperty::Name,
    UIProperty::NativeWindowHandle,
];
/// The types that keep a click from the control around them.
const CLICK_TARGETS: &[ControlType] = &[ControlType::Button, ControlType::ListItem, ControlType::TreeItem];
/// The most levels between an element and the desktop. A faulty program may report a circle.
const LEVELS_MAX: usize = 200;

/// The code of a call that has succeeded without a result.
const NOTHING: u32 = 0;
const ELEMENT_NOT_AVAILABLE: u32 = 0x8004_0201;
const TIMEOUT: u32 = 0x8013_1505;

pub(super) struct Automation {
    automation: UIAutomation,
    /// The controls of the last list, with their cached [`PROPERTIES`].
    elements: Vec<UIElement>,
}

impl Automation {
    pub(super) fn new() -> Step<Self> {
        Ok(Self { automation: UIAutomation::new()?, elements: Vec::new() })
    }

    /// Lists the `pending` elements, the last one first, each followed by those inside it.
    fn add_trees(&mut self, mut pending: Vec<(UIElement, usize)>, controls: &mut Vec<Control>) -> Step<()> {
        while let Some((element, depth)) = pending.pop() {
            if is_dialog(&element)? {
                continue;
            }
            let control = describe(&element, depth)?;
            if !control.password {
                pending.extend(children(&element, depth + 1)?);
            }
            controls.push(control);
            self.elements.push(element);
        }
        Ok(())
    }

    /// Whether `inner` is the control at `position` or a part of it. An element of a `separate` type is no part.
    fn contains(&self, position: usize, mut inner: UIElement, separate: &[ControlType]) -> Step<bool> {
        let walker = self.automation.get_raw_view_walker()?;
        for _ in 0..LEVELS_MAX {
            if self.automation.compare_elements(&self.elements[position], &inner)? {
                return Ok(true);
            }
            if inner.get_control_type().is_ok_and(|kind| separate.contains(&kind)) {
                break;
            }
            let Some(parent) = optional(walker.get_parent(&inner))? else { break };
            inner = parent;
        }
        Ok(false)
    }

    /// UI Automation selects in a classic list without notifying its program, so such a list gets messages instead.
    fn classic_list(&self, position: usize) -> Step<Option<Classic>> {
        Ok(native_handle(&self.elements[position])?.and_then(Classic::of_list))
    }

    /// Runs `work` with the items of a control. A combo box has them only while it is open.
    fn with_items<T>(&self, position: usize, work: impl FnOnce(&[UIElement]) -> Step<T>) -> Step<T> {
        let element = &self.elements[position];
        let opener = opener(element)?;
        opener.as_ref().map(UIExpandCollapsePattern::expand).transpose()?;

        let outcome = self.find_items(element).and_then(|items| work(&items));
        // A selection may already have closed it.
        if let Some(opener) = opener
            && opener.get_state()? != ExpandCollapseState::Collapsed
        {
            opener.collapse()?;
        }
        outcome
    }

    fn find_items(&self, element: &UIElement) -> Step<Vec<UIElement>> {
        // The children of a tab include its page.
        let is_combo = element.get_cached_control_type()? == ControlType::ComboBox;
        let scope = if is_combo { TreeScope::Descendants } else { TreeScope::Children };
        let property = UIProperty::IsSelectionItemPatternAvailable;
        let selectable = self.automation.create_property_condition(property, true.into(), None)?;

        let items = optional(element.find_all(scope, &selectable))?.unwrap_or_default();
        if has_unloaded_items(element, &items) {
            let advice = "choose an option with the keyboard, or click one that is shown";
            return Err(Problem::failed(format!("the list loads only the options that are in view; {advice}")));
        }
        if items.len() > OPTIONS_MAX { Err(too_many_options()) } else { Ok(items) }
    }
}

impl Controls for Automation {
    fn list(&mut self, window: &Window) -> Step<Vec<Control>> {
        let request = self.automation.create_cache_request()?;
        PROPERTIES.into_iter().try_for_each(|property| request.add_property(property))?;
        request.set_tree_scope(TreeScope::Subtree)?;
        let handle = (window.id.cast_signed() as isize).into();
        let root = self.automation.element_from_handle_build_cache(handle, &request);
        // The error for a window that has closed depends on the moment.
        Handle(window.id).content()?;

        let pending = children(&root?, 0)?;
        if pending.is_empty() {
            return Err(Problem::Pending(format!("UI Automation reports nothing in {window}; try `api: win32`")));
        }

        let mut controls = Vec::new();
        self.elements.clear();
        self.add_trees(pending, &mut controls)?;

        // A context menu is a child of the desktop, while that of a menu bar may already be listed.
        let is_own =
            |menu: &Handle| window.active && menu.is_visible() && menu.is_menu() && menu.process() == window.process_id;
        for menu in Handle::all().into_iter().rev().filter(is_own) {
            if self.elements.iter().any(|element| native_handle(element).is_ok_and(|own| own == Some(menu))) {
                continue;
            }

            let root =
                self.automation.element_from_handle_build_cache((menu.0.cast_signed() as isize).into(), &request);
            menu.content()?;
            self.add_trees(vec![(root?, 0)], &mut controls)?;
        }
        Ok(controls)
    }

    fn read(&self, position: usize) -> Step<Content> {
        let element = &self.elements[position];
        let kind = kind(element);
        let value = optional(element.get_pattern::<UIValuePattern>())?;
        let document = optional(element.get_pattern::<UITextPattern>())?;
        let text = match (&value, &document) {
            _ if element.is_cached_password()? => None,
            (Some(value), _) => Some(value.get_value()?),
            (None, Some(document)) => Some(document.get_document_range()?.get_text(-1)?),
            (None, None) if kind == "comboBox" && !element.is_cached_enabled()? => selected_name(element)?,
            (None, None) => None,
        };

        let checked = match optional(element.get_pattern::<UITogglePattern>())? {
            Some(toggle) => match toggle.get_toggle_state()? {
                ToggleState::Indeterminate => None,
                state => Some(state == ToggleState::On),
            },
            None if kind == "radioButton" => Some(element.get_pattern::<UISelectionItemPattern>()?.is_selected()?),
            None => None,
        };

        // A field of WPF is no window, and does not tell whether Enter would add a line or close the dialog.
        let takes_value = kind == "edit" && value.is_some() && text.is_some() && native_handle(element)?.is_none();
        let is_editable = match value {
            Some(value) => !value.is_readonly()?,
            None => matches!(kind, "edit" | "document"),
        };
        let may_submit = native_handle(element)?.and_then(Classic::of_submitting_field).is_some();
        let takes_lines = kind == "document" && !may_submit;
        Ok(Content { text, checked, is_editable, takes_lines, takes_value: takes_value || may_submit, gap: None })
    }

    fn items(&self, position: usize) -> Step<Option<Vec<Item>>> {
        if !has_items(&self.elements[position]) {
            return Ok(None);
        }
        if let Some(list) = self.classic_list(position)? {
            return list.items(0);
        }

        let describe = |item: &UIElement| {
            Ok(Item {
                text: item.get_name()?,
                is_selected: item.get_pattern::<UISelectionItemPattern>()?.is_selected()?,
            })
        };
        self.with_items(position, |items| items.iter().map(describe).collect()).map(Some)
    }

    fn is_collapsed(&self, position: usize) -> Step<bool> {
        let element = &self.elements[position];
        Ok(has_items(element) && self.classic_list(position)?.is_none() && opener(element)?.is_some())
    }

    fn select(&self, position: usize, item: usize) -> Step<()> {
        if let Some(list) = self.classic_list(position)? {
            return list.select(0, item);
        }

        self.with_items(position, |items| Ok(selectable(items, item)?.select()?))
    }

    fn add_to_selection(&self, position: usize, item: usize) -> Step<()> {
        if let Some(list) = self.classic_list(position)? {
            return list.add_to_selection(0, item);
        }

        self.with_items(position, |items| Ok(selectable(items, item)?.add_to_selection()?))
    }

    fn toggle(&self, position: usize) -> Step<()> {
        let element = &self.elements[position];
        match optional(element.get_pattern::<UITogglePattern>())? {
            Some(toggle) => Ok(toggle.toggle()?),
            None => Ok(element.get_pattern::<UISelectionItemPattern>()?.select()?),
        }
    }

    fn focus(&self, position: usize) -> Step<()> {
        Ok(self.elements[position].set_focus()?)
    }

    fn has_focus(&self, position: usize) -> Step<bool> {
        self.contains(position, self.automation.get_focused_element()?, &[])
    }

    fn select_text(&self, position: usize) -> Step<()> {
        let element = &self.elements[position];
        // Not every field can select its text, but one with a value can drop it.
        match optional(element.get_pattern::<UIValuePattern>())? {
            Some(value) => Ok(value.set_value("")?),
            None => Ok(element.get_pattern::<UITextPattern>()?.get_document_range()?.select()?),
        }
    }

    fn set_text(&self, position: usize, kept: &str, added: &str) -> Step<()> {
        if let Some(field) = native_handle(&self.elements[position])?.and_then(Classic::of_submitting_field) {
            return field.set_text(0, kept, added);
        }

        let text = [kept, added].concat();
        Ok(self.elements[position].get_pattern::<UIValuePattern>()?.set_value(&text.replace('\n', "\r\n"))?)
    }

    fn reveal(&self, position: usize) -> Step<Option<Area>> {
        let element = &self.elements[position];
        let walker = self.automation.get_raw_view_walker()?;

        // A part of a row often cannot scroll, but the row can.
        let around = std::iter::successors(Some(element.clone()), |inner| walker.get_parent(inner).ok());
        let item = around.take(LEVELS_MAX).find_map(|outer| outer.get_pattern::<UIScrollItemPattern>().ok());
        item.map(|item| item.scroll_into_view()).transpose()?;
        visible_area(element)
    }

    fn click_area(&self, position: usize) -> Step<Option<Area>> {
        let element = &self.elements[position];
        if kind(element) != "treeItem" {
            return Ok(None);
        }

        // The area of an expanded item includes the items inside it.
        let parts = optional(element.get_cached_children())?.unwrap_or_default();
        parts.iter().find(|part| kind(part) == "text").map_or(Ok(None), visible_area)
    }

    fn is_at(&self, position: usize, point: Point) -> Step<bool> {
        let [x, y] = native(point);
        let hit = self.automation.element_from_point(uiautomation::types::Point::new(x, y))?;

        // These controls consist of buttons.
        let has_buttons = matches!(kind(&self.elements[position]), "comboBox" | "splitButton");
        self.contains(position, hit, if has_buttons { &[] } else { CLICK_TARGETS })
    }
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        match error.code().cast_unsigned() {
            ELEMENT_NOT_AVAILABLE => Self::Pending("the control has disappeared".to_owned()),
            TIMEOUT => Self::Pending("the program is not responding".to_owned()),
            NOTHING => Self::failed("the control does not offer this to UI Automation; use the mouse or the keyboard"),
            code => Self::failed(format!("UI Automation has failed with {code:#x} ({error}); try `api: win32`")),
        }
    }
}

fn optional<T>(result: Result<T, Error>) -> Step<Option<T>> {
    match result {
        Err(error) if error.code().cast_unsigned() == NOTHING => Ok(None),
        other => Ok(Some(other?)),
    }
}

/// The children with their `depth`, the last one first.
fn children(element: &UIElement, depth: usize) -> Step<Vec<(UIElement, usize)>> {
    let children = optional(element.get_cached_children())?.unwrap_or_default();
    Ok(children.into_iter().rev().map(|child| (child, depth)).collect())
}

/// UI Automation puts a dialog into its owner, but the tools treat it as a window of its own.
fn is_dialog(element: &UIElement) -> Step<bool> {
    Ok(native_handle(element)?.is_some_and(|handle| handle.root() == Some(handle) && !handle.is_popup()))
}

/// The handle of an element that is a window.
fn native_handle(element: &UIElement) -> Step<Option<Handle>> {
    let handle: isize = element.get_cached_native_window_handle()?.into();
    Ok((handle != 0).then_some(Handle(handle as u32)))
}

/// The current place of an element, unless it is out of view.
fn visible_area(element: &UIElement) -> Step<Option<Area>> {
    if element.is_offscreen()? {
        return Ok(None);
    }

    let edges = element.get_bounding_rectangle()?;
    Ok(Some(area([edges.get_left(), edges.get_top(), edges.get_right(), edges.get_bottom()])))
}

fn has_items(element: &UIElement) -> bool {
    matches!(kind(element), "comboBox" | "list" | "tab")
}

/// Whether a virtualized list has more than its `loaded` items. A program need not support either question.
fn has_unloaded_items(list: &UIElement, loaded: &[UIElement]) -> bool {
    let (Ok(container), Some(last)) = (list.get_pattern::<UIItemContainerPattern>(), loaded.last()) else {
        return false;
    };
    // The search also returns unloaded items, but this library cannot begin it before the first loaded one.
    let follows = |is_selected: bool| {
        container.find_item_by_property(last.clone(), UIProperty::SelectionItemIsSelected, is_selected.into()).is_ok()
    };
    let size = last.get_property_value(UIProperty::SizeOfSet).and_then(TryInto::<i32>::try_into);
    size.is_ok_and(|size| usize::try_from(size).is_ok_and(|size| size > loaded.len()))
        || follows(false)
        || follows(true)
}

/// The pattern that opens an element, if it is collapsed.
fn opener(element: &UIElement) -> Step<Option<UIExpandCollapsePattern>> {
    Ok(match optional(element.get_pattern::<UIExpandCollapsePattern>())? {
        Some(opener) if opener.get_state()? == ExpandCollapseState::Collapsed => Some(opener),
        _ => None,
    })
}

/// The selected option of a closed combo box. `None` may also mean that it has not loaded its options.
fn selected_name(element: &UIElement) -> Step<Option<String>> {
    let Some(selection) = optional(element.get_pattern::<UISelectionPattern>())? else { return Ok(None) };
    let items = optional(selection.get_selection())?.unwrap_or_default();
    Ok(items.first().map(UIElement::get_name).transpose()?)
}

/// Scrolls to an option, and returns the pattern that selects it.
fn selectable(items: &[UIElement], item: usize) -> Step<UISelectionItemPattern> {
    let item = items.get(item).ok_or_else(|| Problem::failed("the option has disappeared"))?;
    optional(item.get_pattern::<UIScrollItemPattern>())?.map(|item| item.scroll_into_view()).transpose()?;
    Ok(item.get_pattern()?)
}

fn kind(element: &UIElement) -> &'static str {
    let position =
        element.get_cached_control_type().ok().and_then(|kind| usize::try_from(kind as i32 - FIRST_TYPE).ok());
    position.and_then(|position| TYPES.get(position)).unwrap_or(&"custom")
}

fn describe(element: &UIElement, depth: usize) -> Step<Control> {
    let edges = element.get_cached_bounding_rectangle()?;
    Ok(Control {
        name: element.get_cached_name()?,
        kind: kind(element),
        class: element.get_cached_classname()?,
        id: element.get_cached_automation_id()?,
        area: area([edges.get_left(), edges.get_top(), edges.get_right(), edges.get_bottom()]),
        visible: !element.is_cached_offscreen()?,
        enabled: element.is_cached_enabled()?,
        password: element.is_cached_password()?,
        depth,
    })
}

//! Decides which steps repeat the user's input. It does no I/O.
//!
//! A step replaces the previous one only if both set the same field. Fields can depend on each other, so a later
//! correction is a step of its own.

use serde_json::Value;

use super::report::{Action, Doubt, Entry, Gap, Input, Target};
use super::secrets::{self, Kind, Secrets};
use super::step::{Element, Step};

const ONE_TIME: &str =
    "A one-time code is valid only once. For an authenticator app, use `browser.typeCode` with its key instead.";
const SUGGESTIONS: &str =
    "This key may choose among suggestions. Add `browser.wait` before it, or click the suggestion.";
const ONLY_NAMES: &str = "The browser did not tell the folder of the file. Complete the path.";
const NO_OUTCOME: &str = "This step starts a request in the background, and the workflow does not wait for it. \
                          Add `browser.wait` with a text that shows success.";
const FORMATTING: &str = "This step replaces the editor's content with plain text. Links and formatting are lost.";
const SAME_TEXT: &str = "A text in this step equals a secret, so the step uses that secret. \
                         If that is a coincidence, write the text again and change the secret.";
const OPAQUE: &str = "The address has a long code. If that grants access, replace it with a secret.";

/// The frames around an element.
#[derive(Clone, Default)]
pub(super) struct Frames {
    /// The outermost first.
    pub(super) selectors: Vec<String>,
    pub(super) doubt: Option<Doubt>,
}

#[derive(Default)]
pub(super) struct Recording {
    pub(super) steps: Vec<Step>,
    pub(super) secrets: Secrets,
    /// The fields that have held a secret, with their subject and its index. A page may reuse a field for another purpose.
    secret_fields: Vec<(Element, String, usize)>,
    /// Whether a script has sent a request since the last step.
    has_request: bool,
}

impl Recording {
    pub(super) fn push(&mut self, step: Step) {
        if !(step.is_gap() && self.steps.last().is_some_and(|last| last.is_gap() && last.title == step.title)) {
            self.steps.push(step);
        }
        self.has_request = false;
    }

    pub(super) fn gap(&mut self, cause: Gap) {
        self.push(Step::gap(cause.description()));
    }

    /// Adds input in a document. `frames` is `None` if no selector finds the frame of that document.
    pub(super) fn input(&mut self, document: usize, frames: Option<Frames>, input: Input) {
        let Input { element, subject, target, action } = input;
        let element = (document, element);
        let shown = match action {
            Action::Type(_) => self.pop_replaced(element, "type"),
            Action::Select { .. } => self.pop_replaced(element, "select"),
            Action::Check { .. } => self.pop_replaced(element, "check"),
            _ => Vec::new(),
        };
        let step = match action {
            Action::Retract => return drop(self.pop_if(element, |last| matches!(last.tool, "click" | "press"))),
            Action::Double => return self.double_click(element),
            Action::DoubleClick => Step::new("click", format!("Double-click \"{subject}\".")).with("count", 2),
            Action::Hover => Step::new("hover", format!("Move the mouse to \"{subject}\".")),
            Action::Click { button, is_field } => {
                let mut step = Step::new("click", format!("Click \"{subject}\"."));
                step.arguments.extend(button.map(|button| ("button", button.into())));
                Step { is_tentative: is_field, ..step }
            }
            Action::Press { key, may_be_text } => {
                let is_typed = |last: &&mut Step| last.tool == "type" && last.element == Some(element);
                if let Some(last) = self.steps.last_mut().filter(is_typed)
                    && last.argument("press").is_none()
                    && !may_be_text
                    && ["Enter", "Tab"].contains(&key.as_str())
                {
                    last.title = format!("{} Then press {key}.", last.title);
                    self.has_request = false;
                    return last.arguments.push(("press", key.into()));
                }
                let mut step = Step::new("press", format!("Press {key} in \"{subject}\"."));
                step.warnings.extend(["ArrowDown", "ArrowUp"].contains(&key.as_str()).then_some(SUGGESTIONS));
                Step { is_tentative: may_be_text, ..step.with("key", key) }
            }
            Action::Type(entry) => self.typing(element, &subject, entry),
            Action::Select { values } => {
                let step = Step::new("select", format!("Choose in \"{subject}\"."));
                if let [value] = &values[..] { step.with("value", value.as_str()) } else { step.with("values", values) }
            }
            Action::Check { checked: true } => Step::new("check", format!("Check \"{subject}\".")),
            Action::Check { checked } => Step::new("check", format!("Uncheck \"{subject}\".")).with("checked", checked),
        };
        self.push(aimed(Step { subject, element: Some(element), shown, ..step }, target, frames));
    }

    /// Removes the steps that a new value of a field makes unnecessary, and returns their lines in the terminal.
    fn pop_replaced(&mut self, element: Element, tool: &str) -> Vec<String> {
        let is_open = |last: &Step| last.argument("press").is_none_or(|key| key == "Tab");
        let is_replaced = |last: &Step| last.tool == "click" && last.is_tentative || last.tool == tool && is_open(last);
        std::iter::from_fn(|| self.pop_if(element, is_replaced)).flat_map(|step| step.shown).collect()
    }

    /// Removes the last step if it has this element, passes a test, and has opened no dialog.
    fn pop_if(&mut self, element: Element, test: impl Fn(&Step) -> bool) -> Option<Step> {
        self.steps.pop_if(|last| last.element == Some(element) && last.dialogs == 0 && test(last))
    }

    fn double_click(&mut self, element: Element) {
        let is_plain = |step: &Step| step.tool == "click" && step.element == Some(element) && step.arguments.is_empty();
        if let [.., first, second] = &mut self.steps[..]
            && is_plain(first)
            && is_plain(second)
        {
            first.title = format!("Double-click \"{}\".", first.subject);
            first.arguments.push(("count", 2.into()));
            self.steps.pop();
        }
    }

    fn typing(&mut self, element: Element, subject: &str, entry: Entry) -> Step {
        let Entry { value, key_by_key, is_code, is_masked, has_formatting, hints } = entry;
        let kind = if is_code { Some(Kind::Code) } else { secrets::kind_of(&hints, &value) };
        let known = self
            .secret_fields
            .iter()
            .rfind(|(own, name, _)| *own == element && name == subject)
            .map(|(.., index)| *index);
        let mut step = if value.is_empty() {
            Step::new("type", format!("Clear \"{subject}\".")).with("value", "")
        } else if kind.is_some() || is_masked || known.is_some() {
            let index = match known {
                None => self.add_secret_field(element, subject, &value),
                // An earlier step keeps its own secret, such as the password of another new user.
                Some(index) if self.steps.iter().any(|step| step.secret == Some(("value", index))) => {
                    let index = self.secrets.add(subject, &value);
                    self.secret_fields.push((element, subject.to_owned(), index));
                    index
                }
                Some(index) => index,
            };
            self.secrets.change(index, &value);
            let mut step = Step::new("type", format!("Type a secret into \"{subject}\"."));
            step.warnings.extend((kind == Some(Kind::Code)).then_some(ONE_TIME));
            Step { secret: Some(("value", index)), ..step }
        } else {
            Step::new("type", format!("Type into \"{subject}\".")).with("value", value)
        };
        step.warnings.extend(has_formatting.then_some(FORMATTING));
        step.arguments.extend(key_by_key.then_some(("keyByKey", true.into())));
        step
    }

    /// Returns the index of the field's secret. Its earlier texts become that secret too.
    fn add_secret_field(&mut self, element: Element, subject: &str, value: &str) -> usize {
        // A page may replace a field to show its password. The user then continues the old text.
        let is_continued = |(own, _, index): &&(Element, String, usize)| {
            let old = self.secrets.value(*index);
            own.0 == element.0 && old.len() > 1 && value.len() == old.len() + 1 && value.starts_with(old)
        };
        let continued = self.secret_fields.last().filter(is_continued).map(|(.., index)| *index);
        let index = continued.unwrap_or_else(|| self.secrets.add(subject, value));
        self.secret_fields.push((element, subject.to_owned(), index));
        let is_earlier =
            |step: &&mut Step| step.tool == "type" && step.element == Some(element) && step.subject == subject;
        for step in self.steps.iter_mut().filter(is_earlier) {
            step.arguments.retain(|(name, _)| *name != "value");
            step.secret = Some(("value", index));
        }
        index
    }

    /// Turns the action that has opened a file dialog into an upload.
    pub(super) fn upload(&mut self, paths: Vec<String>, are_complete: bool) {
        let Some(step) = self.steps.last_mut().filter(|last| matches!(last.tool, "click" | "press")) else {
            return self.push(Step::gap("the choice of files. Add `browser.upload`."));
        };
        (step.tool, step.title) = ("upload", format!("Choose files with \"{}\".", step.subject));
        step.arguments =
            vec![if let [path] = &paths[..] { ("path", path.as_str().into()) } else { ("paths", paths.into()) }];
        step.warnings.extend((!are_complete).then_some(ONLY_NAMES));
    }

    /// Adds the answer to a dialog. The tools need it before the step that opens the dialog.
    pub(super) fn dialog(&mut self, kind: &str, message: &str, is_accepted: bool, text: &str) {
        if kind == "beforeunload" {
            if !is_accepted {
                self.push(Step::gap("the decision to stay on the page. The workflow leaves it."));
            }
            return;
        }
        let cause = self.steps.iter().rposition(|step| !step.is_gap() && step.tool != "wait");
        let earlier = cause.map(|cause| {
            self.steps[cause].dialogs += 1;
            self.steps[cause].dialogs - 1
        });
        if kind == "alert" {
            return;
        }
        let subject: String = message.lines().next().unwrap_or_default().to_owned();
        let Some(cause) = cause.filter(|_| earlier == Some(0)) else {
            return self.push(Step::gap(&format!(
                "the answer to the further dialog \"{subject}\". The workflow fails at it."
            )));
        };
        let title =
            format!("{} the dialog \"{subject}\" of the next step.", if is_accepted { "Accept" } else { "Cancel" });
        let mut step = Step::new("dialog", title).with("accept", is_accepted);
        if kind == "prompt" && is_accepted {
            match secrets::kind_of(&[message.to_owned()], text).filter(|_| !text.is_empty()) {
                Some(_) => step.secret = Some(("text", self.secrets.add(&subject, text))),
                None => step = step.with("text", text),
            }
        }
        let start = (cause == 0).then(|| Step::new("open", "Start the browser."));
        self.steps.splice(cause..cause, start.into_iter().chain([step]));
    }

    pub(super) fn note_request(&mut self) {
        self.has_request = true;
    }

    /// Ends the recording.
    pub(super) fn finish(&mut self) {
        if let Some(last) = self.steps.last_mut() {
            last.is_tentative = false;
            last.warnings.extend((self.has_request && last.element.is_some()).then_some(NO_OUTCOME));
        }
        for step in &mut self.steps {
            let values = step.target.iter().map(|(_, own)| own).chain(step.arguments.iter().map(|(_, own)| own));
            let values = values.flat_map(|own| own.as_array().map_or(std::slice::from_ref(own), Vec::as_slice));
            let has_copy = values.filter_map(Value::as_str).any(|text| self.secrets.has_copy(text));
            let address = step.argument("url").and_then(Value::as_str).map(|own| self.secrets.hidden(own));
            let has_code = address.is_some_and(|own| own.split(['/', '?', '#', '&', '=', ';']).any(secrets::is_opaque));
            step.warnings.extend(has_copy.then_some(SAME_TEXT).into_iter().chain(has_code.then_some(OPAQUE)));
        }
    }

    /// The lines that the terminal has not shown yet.
    pub(super) fn news(&mut self) -> Vec<String> {
        let settled = self.steps.iter().rposition(|step| !step.is_tentative).map_or(0, |last| last + 1);
        let mut news = Vec::new();
        for step in &mut self.steps[..settled] {
            let lines: Vec<_> = step.lines().into_iter().filter(|line| !step.shown.contains(line)).collect();
            news.extend(lines.iter().map(|line| self.secrets.hidden(line)));
            step.shown.extend(lines);
        }
        news
    }
}

/// The step with the arguments that find its element, or a gap if there are none.
fn aimed(mut step: Step, target: Option<Target>, frames: Option<Frames>) -> Step {
    let Some((target, frames)) = target.filter(Target::is_verified).zip(frames) else {
        return Step::gap(&format!("no selector finds exactly the element of this step: {}", step.title));
    };
    step.warnings.extend(target.doubt.or(frames.doubt).map(Doubt::warning));
    step.target = target.fields;
    if !frames.selectors.is_empty() {
        step.target.push(("frame".to_owned(), frames.selectors.join(" >>> ").into()));
    }
    step
}

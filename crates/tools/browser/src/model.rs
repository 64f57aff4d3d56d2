//! The state of a browser as its events describe it: tabs, frames, requests, dialogs and downloads. It does no I/O.
//!
//! The browser has one DevTools session for each tab, and one for each frame that runs in another process. The id of a
//! tab is also the id of its main frame.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde_json::{Value, json};

use super::arguments::{Dialog, Readiness, Viewport};
use super::requests::Requests;

const DIALOGS_MAX: usize = 20;
const DIALOG_CHARACTERS_MAX: usize = 2_000;
const DOWNLOADS_MAX: usize = 100;
pub(super) const ORIGINS_MAX: usize = 200;

/// A command of the DevTools protocol.
pub(super) struct Command {
    /// Empty for the browser itself.
    pub(super) session: String,
    pub(super) method: &'static str,
    pub(super) parameters: Value,
}

impl Command {
    pub(super) fn new(session: &str, method: &'static str, parameters: Value) -> Self {
        Self { session: session.to_owned(), method, parameters }
    }

    pub(super) fn to_browser(method: &'static str, parameters: Value) -> Self {
        Self::new("", method, parameters)
    }

    /// Does nothing. Its response shows that the page has handled earlier commands. A new tab must respond before it
    /// navigates: its process crashes if the commands of its setup arrive during a navigation.
    pub(super) fn probe(session: &str) -> Self {
        Self::new(session, "Runtime.evaluate", json!({"expression": "0"}))
    }

    /// Asks for a session for every target of this kind. A new target waits until its session is set up.
    pub(super) fn attach(session: &str, kind: &str) -> Self {
        let parameters =
            json!({"autoAttach": true, "waitForDebuggerOnStart": true, "flatten": true, "filter": [{"type": kind}]});
        Self::new(session, "Target.setAutoAttach", parameters)
    }
}

/// A tab, or a frame with its own session.
#[derive(Clone)]
pub(super) struct Target {
    pub(super) id: String,
    pub(super) session: String,
    /// The id of its tab.
    pub(super) tab: String,
    opener: String,
    pub(super) has_crashed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Navigation {
    None,
    /// The page has asked for it. The browser may still ignore the request.
    Requested,
    Started,
}

/// The progress of a frame. Times are values of [`Model::clock`].
pub(super) struct Frame {
    pub(super) tab: String,
    pub(super) navigation: Navigation,
    pub(super) stage: Readiness,
    /// When its document was replaced.
    pub(super) committed_at: u64,
    /// When it last began or ended a navigation.
    pub(super) moved_at: u64,
    /// When a link or a form last chose it as its target.
    pub(super) targeted_at: u64,
    /// The address of the document, if the browser shows an error instead.
    pub(super) unreachable_url: Option<String>,
    pub(super) requests: Requests,
}

pub(super) struct Download {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) started_at: u64,
    /// Whether it is complete, once it has ended.
    pub(super) is_complete: Option<bool>,
}

#[derive(Default)]
pub(super) struct Model {
    /// The number of events so far.
    pub(super) clock: u64,
    /// In the order of opening.
    pub(super) targets: Vec<Target>,
    pub(super) current_tab: String,
    pub(super) frames: BTreeMap<String, Frame>,
    /// Downloads that no call has taken.
    pub(super) downloads: VecDeque<Download>,
    /// When the last input action began.
    pub(super) acted_at: u64,
    /// Dialogs that no result has reported.
    pub(super) dialogs: Vec<Value>,
    /// Whether a question was cancelled for lack of a response, and no call has failed for it yet.
    pub(super) has_unanswered_question: bool,
    /// The argument `allowErrorStatus` of the latest `open`.
    pub(super) allows_error_status: bool,
    /// The session and node of the field that last asked for files, and whether it allows several.
    pub(super) file_chooser: Option<(String, Value, bool)>,
    /// A response that waits for a decision.
    pub(super) paused_response: Option<Value>,
    /// The data of HTML drag and drop that has just begun.
    pub(super) dragged_data: Option<Value>,
    /// The id of the private context, if the tabs are in one.
    pub(super) context: Option<String>,
    /// The origins that tabs have shown. It has one more than [`ORIGINS_MAX`] if it is incomplete.
    pub(super) origins: BTreeSet<String>,
    /// The latest one-time code, or an empty text.
    pub(super) code: String,
    /// Present during a recording.
    pub(super) tap: Option<super::record::Tap>,
    next_response: Option<Dialog>,
    usual_response: Option<Dialog>,
    viewport: Option<Viewport>,
    timezone: Option<String>,
}

/// The text in `value`, or an empty one.
pub(super) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

impl Model {
    pub(super) fn new(viewport: Option<Viewport>, timezone: Option<String>) -> Self {
        Self { viewport, timezone, ..Self::default() }
    }

    pub(super) fn tabs(&self) -> impl DoubleEndedIterator<Item = &Target> {
        self.targets.iter().filter(|target| target.id == target.tab)
    }

    pub(super) fn target(&self, id: &str) -> Option<&Target> {
        self.targets.iter().rfind(|target| target.id == id)
    }

    pub(super) fn current(&self) -> Option<&Target> {
        self.target(&self.current_tab)
    }

    /// Whether the page of `session` can still respond.
    pub(super) fn is_alive(&self, session: &str) -> bool {
        self.targets.iter().any(|target| target.session == session && !target.has_crashed)
    }

    /// Adds the context of the tabs to the parameters of a command.
    pub(super) fn in_context(&self, mut parameters: Value) -> Value {
        if let Some(context) = &self.context {
            parameters["browserContextId"] = context.as_str().into();
        }
        parameters
    }

    pub(super) fn set_dialog_response(&mut self, response: Dialog) {
        match response.always {
            Some(true) => (self.usual_response, self.next_response) = (Some(response), None),
            _ => self.next_response = Some(response),
        }
    }

    /// Applies an event, and returns the commands that respond to it.
    pub(super) fn apply(&mut self, session: &str, method: &str, event: &Value) -> Vec<Command> {
        if let Some(commands) = super::record::Tap::apply(self, session, method, event) {
            return commands;
        }
        self.clock += 1;
        match method {
            "Target.attachedToTarget" => return self.attach(session, event),
            "Page.javascriptDialogOpening" => return vec![self.respond_to_dialog(session, event)],
            "Target.detachedFromTarget" => self.detach(&text(&event["sessionId"])),
            "Inspector.targetCrashed" | "Inspector.targetReloadedAfterCrash" => {
                for target in self.targets.iter_mut().filter(|target| target.session == session) {
                    target.has_crashed = method == "Inspector.targetCrashed";
                }
            }
            "Browser.downloadWillBegin" => {
                if self.downloads.len() == DOWNLOADS_MAX {
                    self.downloads.pop_front();
                }
                let (id, name) = (text(&event["guid"]), text(&event["suggestedFilename"]));
                self.downloads.push_back(Download { id, name, started_at: self.clock, is_complete: None });
                if let Some(frame) = self.frames.get_mut(&text(&event["frameId"])) {
                    frame.navigation = Navigation::None;
                }
            }
            "Browser.downloadProgress" if event["state"] != "inProgress" => {
                for download in self.downloads.iter_mut().filter(|download| event["guid"] == download.id) {
                    download.is_complete = Some(event["state"] == "completed");
                }
            }
            "Page.fileChooserOpened" => {
                let allows_several = event["mode"] == "selectMultiple";
                self.file_chooser = Some((session.to_owned(), event["backendNodeId"].clone(), allows_several));
            }
            "Input.dragIntercepted" => self.dragged_data = Some(event["data"].clone()),
            "Page.frameNavigated" => {
                self.note_origin(session, &event["frame"]);
                self.advance_frame(session, method, event);
            }
            "Fetch.requestPaused" => self.paused_response = Some(event.clone()),
            // With the reason `swap`, the frame continues in another process.
            "Page.frameDetached" if event["reason"] == "swap" => {}
            "Page.frameDetached" => drop(self.frames.remove(&text(&event["frameId"]))),
            _ if method.starts_with("Network.") => {
                self.frames.iter_mut().for_each(|(id, frame)| frame.requests.apply(id, method, event));
            }
            _ => self.advance_frame(session, method, event),
        }
        Vec::new()
    }

    fn attach(&mut self, parent: &str, event: &Value) -> Vec<Command> {
        let (session, id) = (text(&event["sessionId"]), text(&event["targetInfo"]["targetId"]));
        let tab = self.tab_of(parent).unwrap_or_else(|| id.clone());
        let command = |method, parameters| Command::new(&session, method, parameters);
        let mut commands = vec![
            command("Inspector.enable", json!({})),
            // Only the events matter, so the browser need not keep or send any content.
            command("Network.enable", json!({"maxTotalBufferSize": 0, "maxPostDataSize": 1})),
            command("Page.enable", json!({})),
            command("Page.setLifecycleEventsEnabled", json!({"enabled": true})),
            command("Page.setInterceptFileChooserDialog", json!({"enabled": true})),
            Command::attach(&session, "iframe"),
        ];
        if tab == id {
            commands.push(command("Emulation.setFocusEmulationEnabled", json!({"enabled": true})));
            commands.extend(self.viewport.map(|Viewport { width, height }| {
                let metrics = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
                command("Emulation.setDeviceMetricsOverride", metrics)
            }));
        }
        let zone = self.timezone.as_ref().map(|name| json!({"timezoneId": name}));
        commands.extend(zone.map(|zone| command("Emulation.setTimezoneOverride", zone)));
        commands.push(command("Runtime.runIfWaitingForDebugger", json!({})));
        if self.current().is_none() {
            self.current_tab.clone_from(&tab);
        }
        let opener = text(&event["targetInfo"]["openerId"]);
        self.targets.push(Target { id, session, tab, opener, has_crashed: false });
        commands
    }

    fn detach(&mut self, session: &str) {
        let Some(position) = self.targets.iter().position(|target| target.session == session) else { return };
        let gone = self.targets.remove(position);
        self.targets.retain(|target| target.tab != gone.id);
        self.frames.retain(|_, frame| frame.tab != gone.id);
        if gone.id == self.current_tab {
            let next = self.target(&gone.opener).or_else(|| self.tabs().next_back());
            self.current_tab = next.map(|tab| tab.id.clone()).unwrap_or_default();
        }
    }

    /// A frame with its own session belongs to another site, whose storage there is separate from its usual one.
    fn note_origin(&mut self, session: &str, frame: &Value) {
        let (origin, is_in_tab) = (text(&frame["securityOrigin"]), self.tabs().any(|tab| tab.session == session));
        if is_in_tab && origin.starts_with("http") && self.origins.len() <= ORIGINS_MAX {
            self.origins.insert(origin);
        }
    }

    fn tab_of(&self, session: &str) -> Option<String> {
        self.targets.iter().find(|target| target.session == session).map(|target| target.tab.clone())
    }

    /// Without an instruction, a question is cancelled: an unexpected one may ask whether to delete data.
    fn respond_to_dialog(&mut self, session: &str, event: &Value) -> Command {
        let next = self.next_response.take();
        let response = next.as_ref().or(self.usual_response.as_ref());
        let is_question = event["type"] == "confirm" || event["type"] == "prompt";
        let accept = response.map_or(!is_question, |response| response.accept != Some(false));
        self.has_unanswered_question |= is_question && response.is_none();
        let entry =
            response.and_then(|response| response.text.clone()).unwrap_or_else(|| text(&event["defaultPrompt"]));
        if self.dialogs.len() < DIALOGS_MAX {
            let message: String = text(&event["message"]).chars().take(DIALOG_CHARACTERS_MAX).collect();
            self.dialogs.push(json!({"type": event["type"], "message": message, "accepted": accept}));
        }
        Command::new(session, "Page.handleJavaScriptDialog", json!({"accept": accept, "promptText": entry}))
    }

    fn advance_frame(&mut self, session: &str, method: &str, event: &Value) {
        let id = event["frameId"].as_str().or(event["frame"]["id"].as_str());
        let (Some(id), Some(tab)) = (id, self.tab_of(session)) else { return };
        let frame = self.frames.entry(id.to_owned()).or_insert(Frame {
            tab,
            navigation: Navigation::None,
            stage: Readiness::Commit,
            committed_at: 0,
            moved_at: 0,
            targeted_at: 0,
            unreachable_url: None,
            requests: Requests::default(),
        });
        let now = self.clock;
        match (method, event["name"].as_str().unwrap_or_default()) {
            ("Page.frameRequestedNavigation", _) if event["disposition"] == "currentTab" => {
                (frame.navigation, frame.moved_at) = (Navigation::Requested, now);
                if ["anchorClick", "formSubmissionGet", "formSubmissionPost"].iter().any(|own| event["reason"] == *own)
                {
                    frame.targeted_at = now;
                }
            }
            ("Page.frameStartedLoading", _) => (frame.navigation, frame.moved_at) = (Navigation::Started, now),
            ("Page.navigatedWithinDocument", _) => (frame.navigation, frame.moved_at) = (Navigation::None, now),
            ("Page.frameNavigated", _) | ("Page.lifecycleEvent", "commit") => {
                (frame.navigation, frame.stage) = (Navigation::None, Readiness::Commit);
                (frame.committed_at, frame.moved_at, frame.requests) = (now, now, Requests::default());
                frame.unreachable_url = event["frame"]["unreachableUrl"].as_str().map(str::to_owned);
            }
            ("Page.frameStoppedLoading", _) => {
                frame.stage = frame.stage.max(Readiness::Load);
                if frame.navigation == Navigation::Started {
                    frame.navigation = Navigation::None;
                }
            }
            ("Page.lifecycleEvent", "DOMContentLoaded") => frame.stage = frame.stage.max(Readiness::DomContentLoaded),
            ("Page.lifecycleEvent", "load") => frame.stage = frame.stage.max(Readiness::Load),
            ("Page.lifecycleEvent", "networkIdle") => frame.stage = Readiness::NetworkIdle,
            _ => {}
        }
    }
}

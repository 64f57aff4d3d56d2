//! Keeps the browser's events for the recorder, and prepares each new tab and frame. It does no I/O.
//!
//! The model would answer dialogs and hide the file dialog. During a recording, both belong to the user.

use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::model::{Command, Model};
use crate::page::LINKED_SCRIPT;
use crate::script;

/// The name of the isolated world with the listeners. Pages cannot reach its function for reports.
pub(super) const WORLD: &str = "fleet-recorder";
const EVENTS_MAX: usize = 50_000;

const FILES: &str = concat!(
    include_str!("../script/dom.js"),
    include_str!("../script/text.js"),
    include_str!("../script/matching.js"),
    include_str!("../script/labels.js"),
    include_str!("../script/names.js"),
    include_str!("locate.js"),
    include_str!("elements.js"),
    include_str!("appearance.js"),
    include_str!("listen.js"),
);
static LISTENER: LazyLock<String> = LazyLock::new(|| {
    let (tools, files) = (LINKED_SCRIPT.as_str(), script::link(FILES));
    format!(
        "globalThis.fleetTools = {tools};\n\
         globalThis.fleetRecorder ??= (() => {{\n{files}\nreturn recorder;\n}})();\nfleetRecorder.listen();"
    )
});
const NOTICES: &str = include_str!("notices.js");

/// An event of the DevTools protocol.
pub(super) struct Event {
    pub(super) session: String,
    pub(super) method: String,
    pub(super) parameters: Value,
}

/// The events that the recorder has not read yet.
#[derive(Default)]
pub(crate) struct Tap {
    pub(super) events: Vec<Event>,
    pub(super) has_overflowed: bool,
}

impl Tap {
    /// Applies an event to a model that has a tap, and returns the commands that respond to it.
    pub(crate) fn apply(model: &mut Model, session: &str, method: &str, event: &Value) -> Option<Vec<Command>> {
        let mut tap = model.tap.take()?;
        let mut commands = match method {
            "Page.javascriptDialogOpening" => Vec::new(),
            _ => model.apply(session, method, event),
        };
        if let Some(resume) = commands.iter().position(|command| command.method == "Runtime.runIfWaitingForDebugger") {
            let own = setup(&commands[resume].session);
            commands.splice(resume..resume, own);
        }
        if tap.events.len() == EVENTS_MAX {
            tap.has_overflowed = true;
        } else if is_relevant(method, event) {
            tap.events.push(Event {
                session: session.to_owned(),
                method: method.to_owned(),
                parameters: event.clone(),
            });
        }
        model.tap = Some(tap);
        Some(commands)
    }
}

/// The commands that make a tab or frame report the user's input.
pub(super) fn setup(session: &str) -> Vec<Command> {
    let commands = [
        ("Page.setInterceptFileChooserDialog", json!({"enabled": false})),
        ("Page.enable", json!({"enableFileChooserOpenedEvent": true})),
        ("Runtime.enable", json!({})),
        ("Runtime.addBinding", json!({"name": "fleetReport", "executionContextName": WORLD})),
        ("Page.addScriptToEvaluateOnNewDocument", json!({"source": NOTICES, "runImmediately": true})),
        (
            "Page.addScriptToEvaluateOnNewDocument",
            json!({"source": *LISTENER, "worldName": WORLD, "runImmediately": true}),
        ),
    ];
    commands.into_iter().map(|(method, parameters)| Command::new(session, method, parameters)).collect()
}

fn is_relevant(method: &str, event: &Value) -> bool {
    match method {
        "Network.requestWillBeSent" => event["type"] == "XHR" || event["type"] == "Fetch",
        "Network.responseReceivedExtraInfo" => event["statusCode"] == 401,
        "Runtime.bindingCalled" | "Runtime.executionContextCreated" | "Browser.downloadWillBegin" => true,
        _ => method.starts_with("Page.") || method.starts_with("Target."),
    }
}

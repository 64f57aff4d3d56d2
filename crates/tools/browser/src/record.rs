//! The command `record`: shows a browser, and writes the user's input as a workflow.
//!
//! `listen.js` reports input from each document, with selectors that the tools' own finder has resolved. `observer`
//! passes the reports and the browser's events to `recording` and `tabs`, which decide the steps.
//!
//! A text can turn out to be a secret after it was typed. So the terminal shows no typed text, and the file gets its
//! content only at the end.

mod observer;
mod recording;
mod report;
mod secrets;
mod step;
mod tabs;
mod tap;
mod words;
mod workflow;

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use fleet_tool_server::files::disk::private;
use fleet_tool_server::files::reserved::{self, Extent};
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::note;
use fleet_tool_support::platform;
use observer::Observer;
use recording::Recording;
use serde_json::json;
use step::Step;

use super::connection::Connection;
use super::launch::Browser;
use super::model::{Command, Model};
pub(super) use tap::Tap;
use workflow::Workflow;

const STEPS_MAX: usize = 5_000;
/// The longest time until the recorder notices Ctrl-C.
const PAUSE: Duration = Duration::from_millis(100);
const SETUP_LIMIT: Duration = Duration::from_secs(60);
/// The time for pages to deliver their last reports after Ctrl-C.
const DELIVERY_LIMIT: Duration = Duration::from_secs(2);

/// The arguments of `fleet-tools record`.
#[derive(clap::Args)]
pub struct Options {
    /// The first page, such as shop.example/login
    url: String,
    /// The workflow file, which must not exist yet [default: a new file that is named after the site]
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

/// Records until the user closes the browser or presses Ctrl-C.
pub fn record(Options { url, output }: Options) -> Result<(), Failure> {
    let address = super::url::checked(&url)?;
    let parsed =
        url::Url::parse(&address).map_err(|error| Failure::invalid(format!("the URL is not valid: {error}")))?;
    let path = output.unwrap_or_else(|| free_path(parsed.domain().unwrap_or_default()));
    check_output(&path)?;
    if let Some(reason) = platform::display::obstacle() {
        return Err(Failure::new(
            FailureKind::Failed,
            format!("cannot record: {reason}; run this command on a desktop"),
        ));
    }
    let is_stopped = watch_for_stop().map_err(|error| Failure::io("listen for Ctrl-C", &error))?;
    let options = serde_json::from_value(json!({"headless": false}));
    let browser = Browser::start(&options.map_err(|error| Failure::invalid(error.to_string()))?)?;
    let recording = observe(&browser.connection, &address, &is_stopped)?;
    if recording.steps.iter().all(Step::is_gap) {
        return Err(Failure::new(FailureKind::Failed, "no step was recorded, so no file was written; check the URL"));
    }
    let name = words::slug(&path.file_stem().unwrap_or_default().to_string_lossy(), "recording");
    let workflow = workflow::write(&recording, &name);
    if let Err(error) = save(&path, &workflow.text) {
        let _closed = write!(io::stdout(), "{}", workflow.text);
        return Err(Failure::io(format!("write `{}` (the workflow is in the output above)", path.display()), &error));
    }
    summarize(&recording, &workflow, &path);
    Ok(())
}

fn free_path(domain: &str) -> PathBuf {
    let stem = words::slug(domain.trim_start_matches("www."), "recording");
    let names = [format!("{stem}.yaml")].into_iter().chain((2..).map(|number: u64| format!("{stem}-{number}.yaml")));
    names.map(PathBuf::from).find(|path| path.symlink_metadata().is_err()).unwrap_or_default()
}

/// Fails before the user has done any work.
fn check_output(path: &Path) -> Result<(), Failure> {
    reserved::check_change("write", path, Extent::Entry)?;
    if path.symlink_metadata().is_ok() {
        return Err(Failure::invalid(format!(
            "`{}` already exists; remove it, or choose another file with `-o`",
            path.display()
        )));
    }
    draft_beside(path).map(drop).map_err(|error| Failure::io(format!("write `{}`", path.display()), &error))
}

fn draft_beside(path: &Path) -> io::Result<tempfile::NamedTempFile> {
    let path = std::path::absolute(path)?;
    tempfile::Builder::new().make_in(path.parent().unwrap_or(&path), private::create_new)
}

/// Replaces no file, not even one that has appeared during the recording.
fn save(path: &Path, text: &str) -> io::Result<()> {
    let mut draft = draft_beside(path)?;
    draft.write_all(text.as_bytes())?;
    draft.as_file().sync_all()?;
    draft.persist_noclobber(path).map(drop).map_err(|failure| failure.error)
}

/// A flag that is set by Ctrl-C, and when the terminal closes.
fn watch_for_stop() -> io::Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let is_stopped = Arc::new(AtomicBool::new(false));
    let (request, hangup) = {
        let _context = runtime.enter();
        (platform::stop_request()?, platform::hangup()?)
    };
    let flag = Arc::clone(&is_stopped);
    std::thread::spawn(move || {
        runtime.block_on(async {
            tokio::select! { _ = request => {}, _ = hangup => {} }
        });
        flag.store(true, Ordering::Relaxed);
    });
    Ok(is_stopped)
}

fn observe(connection: &Connection, address: &str, is_stopped: &AtomicBool) -> Result<Recording, Failure> {
    let tab = connection.model(|model| {
        model.tap = Some(Tap::default());
        model.current().cloned()
    });
    let tab =
        tab.ok_or_else(|| Failure::new(FailureKind::Failed, "the browser has closed before the recording began"))?;
    for command in tap::setup(&tab.session) {
        connection.request(command, Instant::now() + SETUP_LIMIT)?;
    }
    // A new window gives the keys to its address bar, which would send a password to a search engine.
    connection.request(Command::new(&tab.session, "Page.bringToFront", json!({})), Instant::now() + SETUP_LIMIT)?;
    note("Recording. Work in the browser window. To finish, close it or press Ctrl-C here.");
    connection.send(Command::new(&tab.session, "Page.navigate", json!({"url": address})));
    let mut observer = Observer::new(connection, &tab.session, &tab.id);
    loop {
        let has_events = |model: &mut Model| model.tap.as_ref().is_some_and(|tap| !tap.events.is_empty()).then_some(());
        let is_open = connection.wait(Instant::now() + PAUSE, has_events).is_ok()
            && connection.model(|model| model.tabs().next().is_some());
        let is_last = !is_open || is_stopped.load(Ordering::Relaxed);
        if is_last {
            await_reports(connection);
        }
        let tap = connection.model(|model| model.tap.replace(Tap::default())).unwrap_or_default();
        tap.events.into_iter().for_each(|event| observer.handle(event));
        let recording = &mut observer.recording;
        if tap.has_overflowed {
            recording.push(Step::gap("input during a time in which the browser sent too many events."));
        }
        let is_full = recording.steps.len() >= STEPS_MAX;
        if is_full {
            recording.push(Step::gap(&format!("all later input, because a recording ends after {STEPS_MAX} steps.")));
        }
        if is_last || is_full {
            recording.finish();
        }
        recording.news().iter().for_each(|line| note(&format!("  {line}")));
        if is_last || is_full {
            return Ok(observer.recording);
        }
    }
}

/// A page responds after it has sent its earlier reports.
fn await_reports(connection: &Connection) {
    let deadline = Instant::now() + DELIVERY_LIMIT;
    for target in connection.model(|model| model.targets.clone()) {
        let _gone = connection.request(Command::probe(&target.session), deadline);
    }
}

fn summarize(recording: &Recording, workflow: &Workflow, path: &Path) {
    let steps = recording.steps.iter().filter(|step| !step.is_gap()).count();
    let warnings: usize = recording.steps.iter().map(|step| step.warnings.len() + usize::from(step.is_gap())).sum();
    let file = path.display().to_string();
    note(&format!("Saved {steps} step{} in {file}.", if steps == 1 { "" } else { "s" }));
    if warnings > 0 {
        note(&format!("Warnings: {warnings}. Read the lines with WARNING in the file before you run it."));
    }
    if !workflow.secrets.is_empty() {
        note("The file has only the names of these secrets. Put their values into environment variables:");
    }
    for name in &workflow.secrets {
        let variable = name.to_uppercase().replace('-', "_");
        note(&format!("  FLEET_SECRET_{variable}    (in a fleet: fleetctl secret set {name})"));
    }
    let is_plain = file.chars().all(|own| own.is_alphanumeric() || "-_./\\:".contains(own));
    note(&format!("Run it with:\n  fleetctl run {}", if is_plain { file } else { format!("\"{file}\"") }));
}

//! One session of the server: at most one browser, and the steps that all calls share.

use std::time::Duration;

use fleet_tool_server::{Call, Failure, FailureKind, Reply, State};
use serde_json::{Value, json};

use super::arguments::{Dialog, Limit, Nothing, OnElement, Open, Timed, TypeCode};
use super::connection::lost;
use super::launch::Browser;
use super::output::check_size;
use super::page::Page;
use super::sign_in::{self, SignInFile};
use super::{diagnosis, navigation, one_time_code, permissions, url};

/// The time for each step of restoring a sign-in, which belongs to the start of the browser.
const RESTORE_LIMIT: Duration = Duration::from_secs(30);
/// The members of results that describe a page, and so may repeat a one-time code.
const DESCRIPTIONS: [&str; 6] = ["dialogs", "element", "elements", "frames", "tabs", "target"];

#[derive(Default)]
pub(super) struct Session {
    browser: Option<Browser>,
    /// The file with which the browser was started, and whether it had a sign-in.
    sign_in: Option<(SignInFile, bool)>,
}

impl State for Session {
    fn is_in_use(&self) -> bool {
        self.browser.is_some()
    }
}

impl Session {
    pub(super) fn open(&mut self, arguments: Open, _: &Call) -> Result<Reply, Failure> {
        let (limit, address) = (arguments.limit()?, arguments.url.as_deref().map(url::checked).transpose()?);
        // A new browser has an empty tab.
        let wants_tab = self.browser.is_some() && arguments.new_tab == Some(true);
        let file = SignInFile::of(&arguments)?;
        if self.browser.is_none() {
            self.start(&arguments, file.as_ref())?;
        }
        let is_restored = match (file, &self.sign_in) {
            (None, _) => None,
            (Some(file), Some((own, is_restored))) if file == *own => Some(*is_restored),
            (Some(_), _) => {
                let advice = "give them to the first `open`, or call `browser.close` before";
                return Err(Failure::invalid(format!(
                    "the browser was not started with this `signInFile` and `signInKey`; {advice}"
                )));
            }
        };
        self.run(limit, |page| {
            permissions::allow_local_network(page, arguments.local_network.as_deref().unwrap_or_default())?;
            let mut result = navigation::open(page, address.as_deref(), wants_tab, &arguments)?;
            if let Some(is_restored) = is_restored {
                result["restored"] = is_restored.into();
            }
            Ok(result.into())
        })
    }

    /// After a failure there is no browser, so that no call continues with half of a sign-in.
    fn start(&mut self, arguments: &Open, file: Option<&SignInFile>) -> Result<(), Failure> {
        let saved = file.map(SignInFile::read).transpose()?.flatten();
        self.sign_in = file.map(|file| (file.clone(), saved.is_some()));
        let browser = Browser::start(arguments)?;
        if file.is_some() {
            sign_in::begin(&Page::new(&browser.connection, &browser.downloads(), RESTORE_LIMIT), saved)?;
        }
        self.browser = Some(browser);
        Ok(())
    }

    pub(super) fn save_sign_in(&mut self, arguments: Limit, _: &Call) -> Result<Reply, Failure> {
        let file = self.sign_in.as_ref().map(|(file, _)| file.clone());
        let missing = || Failure::invalid("there is no file; give `signInFile` and `signInKey` to the first `open`");
        self.run(arguments.limit()?, |page| file.ok_or_else(missing)?.save(page).map(Reply::from))
    }

    pub(super) fn type_code(&mut self, arguments: OnElement<TypeCode>, _: &Call) -> Result<Reply, Failure> {
        let outcome = self.run(arguments.limit()?, |page| one_time_code::type_code(page, arguments).map(Reply::from));
        outcome.map_err(|mut failure| {
            // A picture would show the code.
            failure.files.retain(|file| !file.media_type.starts_with("image/"));
            failure
        })
    }

    pub(super) fn dialog(&mut self, response: Dialog, _: &Call) -> Result<Reply, Failure> {
        self.run(Duration::ZERO, |page| {
            page.connection.model(|model| model.set_dialog_response(response));
            Ok(json!({}).into())
        })
    }

    pub(super) fn close(&mut self, _: Nothing, _: &Call) -> Result<Value, Failure> {
        Ok(json!({"closed": self.browser.take().is_some()}))
    }

    /// Runs a tool. A result gains its element, the page's address and dialogs; a failure gains a picture of the page.
    pub(super) fn run(
        &mut self,
        limit: Duration,
        tool: impl FnOnce(&Page) -> Result<Reply, Failure>,
    ) -> Result<Reply, Failure> {
        // The usual cause is a job that continues in a new process, so a workflow must be able to catch it as `lost`.
        let missing = || Failure::new(FailureKind::Lost, "no browser is open; start with `browser.open`");
        let browser = self.browser.as_ref().ok_or_else(missing)?;
        let downloads = browser.downloads();
        let page = Page::new(&browser.connection, &downloads, limit);
        // A question may also appear between two calls. The next call must not continue as if it had been confirmed.
        let outcome = check_answered(&page).and_then(|()| tool(&page));
        let outcome = match check_answered(&page).and(outcome) {
            Ok(reply) => complete(&page, reply),
            Err(failure) => Err(diagnosis::explain(&page, failure)),
        };
        if browser.connection.is_closed() {
            self.browser = None;
            return Err(lost());
        }
        outcome
    }
}

/// Fails once after a confirmation or prompt for which the job had set no response. [`diagnosis::explain`] quotes it.
fn check_answered(page: &Page) -> Result<(), Failure> {
    if page.connection.model(|model| std::mem::take(&mut model.has_unanswered_question)) {
        let advice = "call `browser.dialog` before the action that opens it, with `accept: false` to cancel it";
        return Err(Failure::new(
            FailureKind::Failed,
            format!("the page asked a question, which was cancelled; {advice}"),
        ));
    }
    Ok(())
}

fn complete(page: &Page, mut reply: Reply) -> Result<Reply, Failure> {
    if let Some(element) = page.element.take() {
        reply.value["element"] = element;
    }
    let (address, title) = diagnosis::identify(page);
    (reply.value["url"], reply.value["title"]) = (address.into(), title.into());
    let dialogs = page.connection.model(|model| std::mem::take(&mut model.dialogs));
    if !dialogs.is_empty() {
        reply.value["dialogs"] = dialogs.into();
    }
    for member in DESCRIPTIONS {
        reply.value.get_mut(member).into_iter().for_each(|description| one_time_code::mask(page, description));
    }
    check_size(reply.value.to_string().len())?;
    Ok(reply)
}

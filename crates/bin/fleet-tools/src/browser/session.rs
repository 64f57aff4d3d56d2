//! One session of the server: at most one browser, and the steps that all calls share.

use std::time::Duration;

use fleet_tool_server::{Call, Failure, FailureKind, Reply, State};
use serde_json::{Value, json};

use super::arguments::{Dialog, Nothing, Open, Timed};
use super::connection::lost;
use super::launch::Browser;
use super::output::check_size;
use super::page::Page;
use super::{diagnosis, navigation, url};

#[derive(Default)]
pub(super) struct Session {
    browser: Option<Browser>,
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
        if self.browser.is_none() {
            self.browser = Some(Browser::start(&arguments)?);
        }
        self.run(limit, |page| navigation::open(page, address.as_deref(), wants_tab, &arguments).map(Reply::from))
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
        let outcome = match tool(&page) {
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

fn complete(page: &Page, mut reply: Reply) -> Result<Reply, Failure> {
    page.choices.take().report(&mut reply.value);
    let (address, title) = diagnosis::identify(page);
    (reply.value["url"], reply.value["title"]) = (address.into(), title.into());
    let dialogs = page.connection.model(|model| std::mem::take(&mut model.dialogs));
    if !dialogs.is_empty() {
        reply.value["dialogs"] = dialogs.into();
    }
    check_size(reply.value.to_string().len())?;
    Ok(reply)
}

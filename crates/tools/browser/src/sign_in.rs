//! Keeps a sign-in between jobs: the cookies and the storage of a browser, in one encrypted file.
//!
//! Only `saveSignIn` writes the file, and it replaces the whole file at once. So a failed job changes nothing, and
//! concurrent jobs need no lock. The browser uses a private context, which holds its data only in memory.

mod storage;

use std::collections::BTreeMap;
use std::path::PathBuf;

use fleet_tool_server::files::disk;
use fleet_tool_server::files::reserved::{self, Extent};
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::sealed::{Refusal, SIGN_IN};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use storage::Storage;

use super::arguments::Open;
use super::cookies::{self, Cookie};
use super::model::{ORIGINS_MAX, text};
use super::page::Page;
use super::tabs;

const FILE_BYTES_MAX: usize = 32 << 20;
const KEY_CHARACTERS_MIN: usize = 16;

/// The file of a sign-in, with its key.
#[derive(Clone, PartialEq)]
pub(super) struct SignInFile {
    path: PathBuf,
    key: String,
}

/// The content of a file.
#[derive(Deserialize, Serialize)]
pub(super) struct SignIn {
    cookies: Vec<Cookie>,
    origins: BTreeMap<String, Storage>,
}

impl SignInFile {
    /// The file that the arguments name, if any.
    pub(super) fn of(arguments: &Open) -> Result<Option<Self>, Failure> {
        match (&arguments.sign_in_file, arguments.sign_in_key.as_deref().map(str::trim)) {
            (None, None) => Ok(None),
            (Some(path), Some(key)) if key.chars().count() >= KEY_CHARACTERS_MIN => {
                let path = std::path::absolute(path).map_err(disk::cannot("read", path))?;
                Ok(Some(Self { path, key: key.to_owned() }))
            }
            (Some(_), _) => Err(Failure::invalid(format!(
                "`signInFile` needs a `signInKey` of at least {KEY_CHARACTERS_MIN} characters; take it from a secret"
            ))),
            (None, Some(_)) => Err(Failure::invalid("`signInKey` needs a `signInFile`")),
        }
    }

    /// The sign-in, unless none has been saved yet.
    pub(super) fn read(&self) -> Result<Option<SignIn>, Failure> {
        reserved::check("read", &self.path, Extent::Entry)?;
        if !self.path.try_exists().map_err(disk::cannot("read", &self.path))? {
            return Ok(None);
        }
        let content = SIGN_IN.open(&disk::read(&self.path, FILE_BYTES_MAX)?, &self.key);
        let sign_in = content.and_then(|content| serde_json::from_slice(&content).map_err(|_| Refusal::OtherFormat));
        sign_in.map(Some).map_err(|refusal| {
            let (kind, reason) = match refusal {
                Refusal::OtherFormat => {
                    (FailureKind::Invalid, "it is not a sign-in file of this version; choose another `signInFile`")
                }
                Refusal::Damaged => (FailureKind::Invalid, "it is damaged; delete it to sign in again"),
                Refusal::WrongKey => (
                    FailureKind::Denied,
                    "it was saved with another key; correct `signInKey`, or delete the file to sign in again",
                ),
            };
            Failure::new(kind, format!("cannot read the sign-in `{}`: {reason}", self.path.display()))
        })
    }

    /// Replaces the file with the sign-in of the browser.
    pub(super) fn save(&self, page: &Page) -> Result<Value, Failure> {
        let refuse = |reason: String| disk::refuse("save the sign-in to", &self.path, reason);
        let visited: Vec<_> = page.connection.model(|model| model.origins.iter().cloned().collect());
        if visited.len() > ORIGINS_MAX {
            return Err(refuse(format!("the browser has shown more than {ORIGINS_MAX} origins; save it earlier")));
        }
        let origins = storage::collect(page, &visited)?;
        let sign_in = SignIn { cookies: cookies::all(&page.renewed())?, origins };
        let file = SIGN_IN
            .seal(json!(sign_in).to_string().into_bytes(), &self.key)
            .map_err(|_| Failure::new(FailureKind::Failed, "cannot encrypt the sign-in"))?;
        if file.len() > FILE_BYTES_MAX {
            return Err(refuse(format!("it has more than {FILE_BYTES_MAX} bytes; use one file for each site")));
        }
        disk::write(&self.path, &file)?;
        let (path, origins) = (self.path.display().to_string(), sign_in.origins.keys().collect::<Vec<_>>());
        Ok(json!({"path": path, "cookies": sign_in.cookies.len(), "origins": origins}))
    }
}

/// Moves a new browser into a private context that has `sign_in`.
pub(super) fn begin(page: &Page, sign_in: Option<SignIn>) -> Result<(), Failure> {
    let context = text(&page.browser_command("Target.createBrowserContext", json!({}))?["browserContextId"]);
    page.connection.model(|model| model.context = Some(context));
    page.context_command("Browser.setDownloadBehavior", super::download::behavior(page.downloads))?;
    tabs::replace(page, &page.tab()?)?;
    let Some(SignIn { cookies, origins }) = sign_in else { return Ok(()) };
    // The workflow checks whether it is signed in, which also covers a cookie that the browser rejects.
    cookies::store(page, &cookies)?;
    storage::restore(page, &origins)
}

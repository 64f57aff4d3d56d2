//! The titles of workflows. The catalog lists none, so each file is read once and its title is kept.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_operations::workflows::views::Workflow;
use fleet_operations::workflows::{GET, Which};
use futures_util::future::join_all;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout_at};

use crate::fields::Fields;
use crate::pages::workflow::document;
use crate::parts::text;
use crate::visit::{SITE, Visit};

/// The time that one page spends on reading files. Its next update continues.
const READ_TIME: Duration = Duration::from_secs(3);
/// Files that are read at the same time.
const READ_AT_ONCE: usize = 8;
/// Titles that a node keeps, and the characters of each.
const KEPT_MAX: usize = 20_000;
const CHARACTERS_MAX: usize = 120;

/// The selected site and the digest of a file.
type Key = (String, Option<String>);

static KEPT: Mutex<BTreeMap<Key, String>> = Mutex::const_new(BTreeMap::new());

/// The title of each of `versions`: empty if it has none or the visitor may not read files, `None` if it could not be read.
pub(super) async fn of(visit: &Visit, versions: &[&Workflow]) -> Vec<Option<String>> {
    if !visit.may(&GET) {
        return vec![Some(String::new()); versions.len()];
    }
    let until = Instant::now() + READ_TIME;
    let mut titles = Vec::with_capacity(versions.len());
    for some in versions.chunks(READ_AT_ONCE) {
        titles.extend(join_all(some.iter().map(|version| title(visit, version, until))).await);
    }
    titles
}

async fn title(visit: &Visit, version: &Workflow, until: Instant) -> Option<String> {
    let key = |file: &Workflow| (visit.query(SITE).to_owned(), file.digest.clone());
    let known = KEPT.lock().await.get(&key(version)).cloned();
    if known.is_some() || Instant::now() >= until {
        return known;
    }

    let which =
        Which { namespace: version.namespace.clone(), name: version.name.clone(), version: version.version.clone() };
    let file = timeout_at(until, visit.read(GET, which)).await.ok()?.ok()?;
    let title = text::short(document(&file).await.ok()?.text("/document/title"), CHARACTERS_MAX);

    let mut kept = KEPT.lock().await;
    if kept.len() >= KEPT_MAX {
        kept.clear();
    }
    kept.insert(key(&file), title.clone());
    Some(title)
}

//! The checklists of the site of this node, and its support bundle.

use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::diagnostics::support::{CHECKLISTS, bundle_archive};
use fleet_operations::diagnostics::{CHECKLIST, Named, SUPPORT_BUNDLE};
use maud::html;

use super::only_here;
use super::sites::health;
use crate::page::Page;
use crate::parts;
use crate::visit::Visit;

const BUNDLE: &str = "fleet-support.tar.gz";
/// The tab with the checks of `doctor`.
const DOCTOR: &str = "doctor";

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "Diagnostics") {
        return Ok(page);
    }
    if visit.query("export") == BUNDLE {
        let archive = bundle_archive(&visit.call(SUPPORT_BUNDLE, Nothing {}).await?)?;
        visit.offer(BUNDLE, "application/gzip", || archive);
        return Ok(Page::new("Diagnostics", html! {}));
    }
    let current = Some(visit.query("list")).filter(|name| !name.is_empty()).unwrap_or("production");
    let checks = match current {
        DOCTOR => health::checks(&visit).await,
        name => health::list(&visit, &visit.call(CHECKLIST, Named { name: name.to_owned() }).await?.checks),
    };
    let tab = |name: &'static str| (name, visit.to("/diagnostics").with("list", name), name == current);
    let download = html! {
        @if visit.may(&SUPPORT_BUNDLE) {
            a.button.main href=(visit.to("/diagnostics").with("export", BUNDLE)) download { "Download support bundle" }
        }
    };
    let note = html! { span.quiet { "The bundle has no secrets and no inputs or outputs of jobs." } };
    let content = html! {
        (parts::heading("Diagnostics", note, download))
        (parts::tabs("Checklists", CHECKLISTS.into_iter().chain([DOCTOR]).map(tab)))
        (checks)
    };
    Ok(Page::new("Diagnostics", content))
}

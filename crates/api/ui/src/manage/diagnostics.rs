//! The checklists of the site of this node, and its support bundle.

use fleet_core::{Error, ErrorKind};
use fleet_operations::support::CHECKLISTS;
use fleet_operations::support::bundle_archive;
use fleet_operations::views::SupportBundle;
use maud::html;
use serde_json::json;

use super::only_here;
use super::sites::health;
use crate::fields::Fields;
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
        let bundle: SupportBundle = serde_json::from_value(visit.call_json("support-bundle", json!({})).await?)
            .map_err(|source| Error::new(ErrorKind::Internal, "read the support bundle").with_source(source))?;
        let archive = bundle_archive(&bundle)?;
        visit.offer(BUNDLE, "application/gzip", || archive);
        return Ok(Page::new("Diagnostics", html! {}));
    }
    let current = Some(visit.query("list")).filter(|name| !name.is_empty()).unwrap_or("production");
    let checks = match current {
        DOCTOR => health::checks(&visit).await,
        name => health::list(&visit, visit.call_json("checklist", json!({ "name": name })).await?.items("checks")),
    };
    let tab = |name: &'static str| (name, visit.to("/diagnostics").with("list", name), name == current);
    let download = html! {
        @if visit.may_json("support-bundle") {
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

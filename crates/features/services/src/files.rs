//! The file of a version, which people change to update a service.
//!
//! The site keeps it only if deploying it again means the same. Variables and further files stay with the person who deploys.

use fleet_compose::Named;
use fleet_core::limits::DOCUMENT_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_planner::{Service, State};
use fleet_protocol::pb::v1;
use fleet_service_spec::Declared;
use fleet_trust::sender::Sender;

use crate::commands::{declare, find};
use crate::{ServicesContext, stored};

/// The text of the file of `asked`, if it alone declares exactly these `services`. A Compose file has only one namespace, so
/// nobody reads about another team in it.
pub(crate) fn kept(
    asked: &v1::DeployServicesRequest,
    services: &[Declared],
    state: &State,
    has_acme: bool,
) -> Option<String> {
    let file = asked.file.as_ref().filter(|file| Named(&file.name, &file.content).is_compose())?;
    let text = std::str::from_utf8(&file.content).ok()?.trim_start_matches('\u{feff}');
    stored::to_json(&text).ok().filter(|json| json.len() <= DOCUMENT_BYTES_MAX)?;

    let namespace = services.first()?.name.namespace().to_owned();
    // The rest of a file that was never deployed whole may be meant for another namespace.
    let had_file = |one: &Declared| state.services.get(&one.name).and_then(digest).is_some();
    let service = if services.iter().all(had_file) { asked.service.clone() } else { String::new() };
    let alone = v1::DeployServicesRequest { file: Some(file.clone()), namespace, service, ..Default::default() };
    declare(&alone, state, has_acme).is_ok_and(|(found, _)| found == services).then(|| text.to_owned())
}

/// The digest of the file of the current version of `service`.
fn digest(service: &Service) -> Option<&String> {
    service.version(service.current)?.file.as_ref()
}

impl ServicesContext {
    pub(crate) async fn file(
        &self,
        asked: v1::GetServiceFileRequest,
        sender: Sender,
    ) -> Result<v1::GetServiceFileResponse, Error> {
        if sender.is_deployed_only {
            let message = "cannot read the file of a service: your role runs only deployed workflows";
            return Err(Error::new(ErrorKind::PermissionDenied, message));
        }

        let state = &self.confirmed().await?.state;
        let service = find(state, &asked.service, &asked.within)?;
        let file = match digest(service) {
            Some(digest) => stored::file(&self.site.reader()?, digest)?,
            None => None,
        };
        Ok(v1::GetServiceFileResponse { service: service.name.to_string(), version: service.current, file })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifest_is_not_kept_because_it_may_name_other_teams() {
        let is_kept = |text: &str| {
            let file = Some(v1::ServiceFile { name: String::new(), content: text.into() });
            let asked = v1::DeployServicesRequest { file, ..Default::default() };
            let (services, _) = declare(&asked, &State::default(), false).unwrap();
            kept(&asked, &services, &State::default(), false).is_some()
        };
        assert!(is_kept("services: {api: {image: a}}"));
        assert!(!is_kept(
            "{deployment_order: [alpha/api, beta/db], services: {alpha/api: {image_tag: 'a:1'}, beta/db: {image_tag: 'b:1'}}}"
        ));
    }
}

//! Grants: add, list and delete. The code for events, queues, secrets and other sites checks them.

use fleet_core::limits::OBJECT_NAME_BYTES_MAX;
use fleet_core::names::is_name;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_model::accounts::grants;
use fleet_model::accounts::record::grant::{ALL, GRANT_DOCUMENT};
use fleet_model::accounts::record::{Grant, GrantKind, Grantee};
use fleet_model::since;
use fleet_protocol::pb::v1;
use fleet_site_access::documents::{Changes, Document};
use fleet_site_access::{Site, check_gate, documents, not_found, read_failed};
use serde::{Deserialize, Serialize};

#[derive(Deserialize, Serialize)]
#[serde(transparent)]
struct GrantDocument(Grant);

impl Document for GrantDocument {
    const KIND: &'static str = GRANT_DOCUMENT;
}

/// Adds a grant, unless the site has it.
pub async fn add(site: &Site, request: v1::Grant) -> Result<v1::Grant, Error> {
    let grant = parse(&request)?;
    let key = grant.key();
    let mut changes = Changes::default();
    {
        let state = site.current_reader().await?;
        check_gate(&state, since::GRANTS, "keep teams apart", "add a grant")?;
        if documents::get::<GrantDocument>(&state, &key)?.is_none() {
            changes.put(&key, None, &GrantDocument(grant))?;
        }
    }
    changes.commit(site).await.map(|()| request)
}

/// All grants.
pub async fn list(site: &Site) -> Result<v1::ListGrantsResponse, Error> {
    let grants = grants::all(&site.current_reader().await?).map_err(read_failed)?;
    Ok(v1::ListGrantsResponse { grants: grants.into_iter().map(message).collect() })
}

/// Deletes a grant and returns it.
pub async fn delete(site: &Site, request: v1::Grant) -> Result<v1::Grant, Error> {
    let grant = parse(&request)?;
    let known = documents::get::<GrantDocument>(&site.current_reader().await?, &grant.key())?;
    let missing = || not_found("grant", &grant.to_string()).with_next_step("Run `fleetctl grant list` for all.");

    let mut changes = Changes::default();
    changes.delete(&known.ok_or_else(missing)?);
    changes.commit(site).await.map(|()| request)
}

/// A grant in one line, for the audit log.
pub fn described(grant: &v1::Grant) -> String {
    parse(grant).map(|grant| grant.to_string()).unwrap_or_default()
}

fn message(Grant { kind, name, from, to }: Grant) -> v1::Grant {
    let grant = v1::Grant { kind: kind.as_str().to_owned(), name, from, ..v1::Grant::default() };
    match to {
        Grantee::Namespace(to) => v1::Grant { to, ..grant },
        Grantee::Site(to_site) => v1::Grant { to_site, ..grant },
    }
}

/// Refuses a grant that could never apply.
fn parse(request: &v1::Grant) -> Result<Grant, Error> {
    let invalid = |problem: &str| Error::new(ErrorKind::InvalidInput, format!("read the grant: {problem}"));
    let v1::Grant { kind, name, from, to, to_site } = request;
    let kind =
        GrantKind::from_word(kind).ok_or_else(|| invalid("its kind must be event, queue, secret or workflow"))?;
    let to = match (kind, to.as_str(), to_site.as_str()) {
        (GrantKind::Event | GrantKind::Queue | GrantKind::Secret, namespace, "") if is_namespace(namespace) => {
            Grantee::Namespace(namespace.to_owned())
        }
        (GrantKind::Event | GrantKind::Workflow, "", site) if site == ALL || site.parse::<SiteName>().is_ok() => {
            Grantee::Site(site.to_owned())
        }
        (GrantKind::Event, ..) => {
            return Err(invalid("name either a namespace with `--to`, or a site with `--to-site`"));
        }
        (GrantKind::Workflow, ..) => return Err(invalid("name a site with `--to-site`, and no namespace")),
        _ => return Err(invalid("name a namespace with `--to`, and no site")),
    };

    let takes_sender = kind == GrantKind::Event && matches!(to, Grantee::Namespace(_));
    let has_valid_sender = from.is_empty() || (takes_sender && is_namespace(from));
    if !has_valid_sender {
        return Err(invalid("`--from` names a namespace, and only for events that a namespace receives"));
    }
    if !(1..=OBJECT_NAME_BYTES_MAX).contains(&name.len()) || name.contains(char::is_control) {
        return Err(invalid(&format!("its name must have 1 to {OBJECT_NAME_BYTES_MAX} bytes in one line")));
    }
    if name != ALL && name.contains(ALL) {
        return Err(invalid("`*` stands only for a whole name"));
    }
    if kind == GrantKind::Workflow && name != ALL && !is_workflow(name) {
        return Err(invalid("write the workflow as NAMESPACE/NAME, without a version"));
    }
    Ok(Grant { from: from.clone(), ..Grant::new(kind, name, to) })
}

fn is_namespace(name: &str) -> bool {
    name == ALL || is_name(&name.to_ascii_lowercase())
}

fn is_workflow(name: &str) -> bool {
    name.split_once('/')
        .is_some_and(|(namespace, name)| is_namespace(namespace) && !name.is_empty() && !name.contains([':', '/']))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(fields: &str) -> v1::Grant {
        let [kind, name, from, to, to_site] = Vec::from_iter(fields.split('|').map(str::to_owned)).try_into().unwrap();
        v1::Grant { kind, name, from, to, to_site }
    }

    #[test]
    fn grant_that_could_never_apply_is_refused() {
        for valid in [
            "event|paid|bank|shop|",
            "event|*|*|*|",
            "event|paid|||plant",
            "queue|bills||shop|",
            "workflow|shop/pay|||*",
        ] {
            assert_eq!(message(parse(&grant(valid)).unwrap()), grant(valid));
        }
        for (invalid, reason) in [
            ("trigger|pay||shop|", "its kind"),
            ("event|paid||shop|plant", "either"),
            ("event|paid|||", "either"),
            ("secret|bank|||plant", "`--to`"),
            ("workflow|shop/pay||shop|", "`--to-site`"),
            ("secret|bank|a|shop|", "`--from`"),
            ("event|paid|a||plant", "`--from`"),
            ("event|order.*||shop|", "whole name"),
            ("queue|||shop|", "1 to 255"),
            ("workflow|shop/pay:1.0.0|||plant", "without a version"),
        ] {
            assert!(parse(&grant(invalid)).unwrap_err().message.contains(reason), "{invalid}");
        }
    }
}

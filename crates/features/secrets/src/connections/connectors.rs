//! The connectors that users deploy. A job uses the version that was the newest when it was accepted.
//!
//! The number of a job decides that, and not a clock. One small document lists the versions, and each file has its own.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::jobs;
use fleet_protocol::pb::v1;
use fleet_site_access::documents::{Changes, Document, Stored};
use fleet_site_access::{documents, not_found, read_failed};
use fleet_store::StateReader;
use fleet_workflow::connector::{Connector, FILE_BYTES_MAX, is_built_in};
use serde::{Deserialize, Serialize};

use super::{ConnectionKeeper, all, check_name, scope};

/// Most connectors of a site.
const CONNECTORS_MAX: usize = 100;
/// The versions of a connector that are kept.
const VERSIONS_MAX: usize = 20;

/// A deployed connector, called `namespace/name`.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Deployed {
    /// The oldest comes first.
    versions: Vec<Version>,
    operations: Vec<String>,
}

#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Version {
    number: u32,
    /// The number of the first job that uses it.
    first_job: u64,
}

/// The file of a version, called `namespace/name/number`.
#[derive(Deserialize, Serialize)]
struct File {
    text: String,
}

impl Document for Deployed {
    const KIND: &'static str = "connector";
}

impl Document for File {
    const KIND: &'static str = "connector-file";
}

impl Deployed {
    fn newest(&self) -> u32 {
        self.versions.last().map_or(0, |version| version.number)
    }
}

impl ConnectionKeeper {
    pub(super) async fn deploy(&self, request: v1::DeployConnectorRequest) -> Result<v1::ConnectorInfo, Error> {
        let v1::DeployConnectorRequest { namespace, file: text, within } = request;
        let connector = checked(text.clone()).await?;
        let name = format!("{namespace}/{}", connector.name);
        check_name(&name, within)?;

        let state = self.site().current_reader().await?;
        let known = documents::get::<Deployed>(&state, &name)?;
        // An earlier job may have been written for a deleted connector with this name, so it gets no first version either.
        let first_job = jobs::site(&state).map_err(read_failed)?.counters.submitted + 1;
        let version = match &known {
            Some(known) if file(&state, &name, known.newest())?.text == text => return Ok(info(known)),
            Some(known) => Version { number: known.newest() + 1, first_job },
            None if documents::count::<Deployed>(&state)? < CONNECTORS_MAX => Version { number: 1, first_job },
            None => {
                return Err(Error::new(
                    ErrorKind::FailedPrecondition,
                    format!("the site already has {CONNECTORS_MAX} connectors"),
                )
                .with_next_step("Delete unused ones with `fleetctl connector delete`."));
            }
        };

        let mut changes = Changes::default();
        let mut versions: Vec<Version> =
            known.iter().flat_map(|known| known.versions.clone()).chain([version]).collect();
        if versions.len() > VERSIONS_MAX {
            changes.delete(&file(&state, &name, versions.remove(0).number)?);
        }
        drop(state);
        let operations = connector.operations.into_iter().map(|(name, _)| name).collect();
        changes.put(&name, known.as_ref(), &Deployed { versions, operations })?;
        changes.put(&format!("{name}/{}", version.number), None, &File { text })?;
        changes.commit(self.site()).await?;
        Ok(info(&existing(&self.site().reader()?, &name)?))
    }

    pub(super) async fn deployed(&self, request: v1::ConnectionRequest) -> Result<v1::ListConnectorsResponse, Error> {
        let v1::ConnectionRequest { name, within } = request;
        let state = self.site().current_reader().await?;
        let connectors = if name.is_empty() {
            let scope = scope(within);
            let all = documents::list::<Deployed>(&state, None, documents::count::<Deployed>(&state)?)?;
            all.iter().filter(|connector| scope.has_namespace(&connector.name)).map(info).collect()
        } else {
            check_name(&name, within)?;
            let known = existing(&state, &name)?;
            vec![v1::ConnectorInfo { file: file(&state, &name, known.newest())?.value.text, ..info(&known) }]
        };
        Ok(v1::ListConnectorsResponse { connectors })
    }

    pub(super) async fn withdraw(&self, request: v1::ConnectionRequest) -> Result<v1::ConnectorInfo, Error> {
        let v1::ConnectionRequest { name, within } = request;
        let prefix = format!("{}/", check_name(&name, within)?);
        let state = self.site().current_reader().await?;
        let known = existing(&state, &name)?;
        let deleted = info(&known);
        if let Some(user) = all(&state)?.iter().find(|one| one.name.starts_with(&prefix) && one.kind == deleted.name) {
            return Err(Error::new(ErrorKind::FailedPrecondition, format!("the connection `{}` uses it", user.name))
                .with_next_step("Delete that first, with `fleetctl connection delete`."));
        }

        let mut changes = Changes::default();
        changes.delete(&known);
        for version in &known.versions {
            changes.delete(&file(&state, &name, version.number)?);
        }
        drop(state);
        changes.commit(self.site()).await?;
        Ok(deleted)
    }
}

async fn checked(text: String) -> Result<Connector, Error> {
    let invalid = |why: String| Error::new(ErrorKind::InvalidInput, format!("the connector is not valid: {why}"));
    if text.len() > FILE_BYTES_MAX {
        return Err(invalid(format!("it has more than {FILE_BYTES_MAX} bytes")));
    }
    let checked = tokio::task::spawn_blocking(move || Connector::check(text.as_bytes())).await;
    let checked = checked.map_err(|source| Error::new(ErrorKind::Internal, "check a connector").with_source(source))?;
    match checked.map_err(|error| invalid(error.to_string()))? {
        own if is_built_in(&own.name) => Err(invalid(format!("`{}` is built in; choose another name", own.name))),
        own => Ok(own),
    }
}

/// The newest version of the connector `name`, if it is deployed.
pub(super) fn newest(state: &StateReader, name: &str) -> Result<Option<Connector>, Error> {
    let Some(known) = documents::get::<Deployed>(state, name)? else { return Ok(None) };
    let connector = Connector::read(file(state, name, known.newest())?.text.as_bytes());
    connector.map(Some).map_err(|source| Error::new(ErrorKind::Internal, "read a connector").with_source(source))
}

/// The version of the connector `name` for `job`, if it is deployed.
pub(super) fn file_for(state: &StateReader, name: &str, job: JobId) -> Result<Option<String>, Error> {
    let Some(known) = documents::get::<Deployed>(state, name)? else { return Ok(None) };
    let number = jobs::job(state, job).map_err(read_failed)?.ok_or_else(|| not_found("job", &job.to_string()))?.number;
    let version = known.versions.iter().rfind(|version| version.first_job <= number).ok_or_else(|| {
        let message = format!("the job is older than every stored version of the connector `{name}`");
        Error::new(ErrorKind::FailedPrecondition, message).with_next_step("Retry the job; it then uses the newest one.")
    })?;
    Ok(Some(file(state, name, version.number)?.value.text))
}

pub(super) fn missing(name: &str) -> Error {
    not_found("connector", name).with_next_step("Run `fleetctl connector list` for all.")
}

fn existing(state: &StateReader, name: &str) -> Result<Stored<Deployed>, Error> {
    documents::get(state, name)?.ok_or_else(|| missing(name))
}

fn file(state: &StateReader, name: &str, version: u32) -> Result<Stored<File>, Error> {
    documents::get(state, &format!("{name}/{version}"))?.ok_or_else(|| missing(name))
}

fn info(connector: &Stored<Deployed>) -> v1::ConnectorInfo {
    let (namespace, name) = connector.name.split_once('/').unwrap_or_default();
    v1::ConnectorInfo {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        version: connector.newest(),
        operations: connector.operations.clone(),
        deployed_ms: connector.changed_at.0,
        file: String::new(),
    }
}

//! The client and the output format that the global flags select.

use std::future::Future;
use std::path::PathBuf;
use std::time::Duration;

use fleet_core::Error;
use fleet_operations::{Calls, Operation};
use fleet_protocol::credential::{self, Credential};
use fleet_protocol::{ApiKey, ClientOptions, FleetConnection};

use crate::cli::Global;
use crate::progress;
use crate::render::Format;

/// Timeout of one request: long enough for several failovers, short enough to notice a wrong address.
const DEADLINE: Duration = Duration::from_secs(10);
/// The additional time of a request that only reads, if a node has taken it and is slow.
const READ_EXTENSION: Duration = Duration::from_secs(65);

/// How long all endpoints may refuse connections before the command reports that no node runs there. This is enough for a
/// node that was just started.
const REFUSED_MAX: Duration = Duration::from_secs(1);
/// The same for new work, which should survive the restart of a node.
const RESTART_MAX: Duration = Duration::from_secs(5);

/// The variable with an API key. It is used instead of a credential file, unless `--credential` names one.
const API_KEY: &str = "FLEET_API_KEY";

/// The context of every command that uses a fleet.
pub(crate) struct Session {
    client: FleetConnection,
    options: ClientOptions,
    /// The output format.
    pub(crate) format: Format,
}

impl Session {
    /// Reads the credential, if one exists, and creates a client. Sends nothing yet.
    pub(crate) fn new(global: &Global) -> Result<Self, Error> {
        let home = fleet_os::host::home();
        let has_flag = global.credential != std::env::var_os("FLEET_CREDENTIAL").map(PathBuf::from);
        // A damaged key is refused. The credential file in its place could have more rights.
        let api_key = std::env::var_os(API_KEY).filter(|key| !key.is_empty() && !has_flag);
        let api_key: Option<ApiKey> = api_key.map(|key| key.to_string_lossy().parse()).transpose()?;
        // The flag already has the value of the environment variable.
        let path = credential::locate(global.credential.as_deref(), None, home.as_deref());
        let path = path.filter(|_| api_key.is_none());
        let credential = path.map(|path| Credential::read(&path)).transpose()?;
        let options = ClientOptions {
            checks_floor: true,
            endpoints: global.endpoints.clone(),
            credential,
            api_key,
            deadline: DEADLINE,
            try_timeout: DEADLINE / 2,
        };
        let client = connection(options.clone())?;
        Ok(Self { client, options, format: global.output })
    }

    /// The client.
    pub(crate) fn client(&self) -> &FleetConnection {
        &self.client
    }

    /// The client for new work. It waits for a node that restarts.
    pub(crate) fn patient_client(&self) -> FleetConnection {
        self.client.with_refused_max(RESTART_MAX)
    }

    /// The client for requests about `site`, if it is set.
    pub(crate) fn client_at(&self, site: Option<&str>) -> Result<FleetConnection, Error> {
        site.map_or_else(|| Ok(self.client.clone()), |site| self.client.at_site(site))
    }

    /// A client with the same credential for the nodes at `endpoints`.
    pub(crate) fn client_of(&self, endpoints: Vec<String>) -> Result<FleetConnection, Error> {
        connection(ClientOptions { endpoints, ..self.options.clone() })
    }

    /// The calls for operations at `site`. Patient ones wait for a node that restarts.
    pub(crate) fn calls_at(&self, site: Option<&str>, is_patient: bool) -> Result<Calls, Error> {
        // The error of `Calls` for a wrong name would name the parameter of the HTTP API.
        self.client_at(site)?;
        let client = if is_patient { self.patient_client() } else { self.client.clone() };
        site.into_iter().try_fold(Calls::through(client), Calls::at_site)
    }

    /// Runs `operation` at `site`, or at the site of the endpoint.
    pub(crate) async fn run<Input, Output: 'static>(
        &self,
        operation: Operation<Input, Output>,
        site: Option<&str>,
        input: Input,
    ) -> Result<Output, Error> {
        self.call(operation.call(self.calls_at(site, operation.method.rules().is_patient)?, input)).await
    }

    /// Waits for a request to the fleet, with a progress line if it takes long.
    pub(crate) async fn call<T>(&self, call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let label = match self.client.endpoints() {
            [only] => format!("waiting for {only}"),
            endpoints => format!("waiting for {} endpoints", endpoints.len()),
        };
        progress::during(&label, call).await
    }
}

fn connection(options: ClientOptions) -> Result<FleetConnection, Error> {
    Ok(FleetConnection::new(options)?.with_refused_max(REFUSED_MAX).with_read_extension(READ_EXTENSION))
}

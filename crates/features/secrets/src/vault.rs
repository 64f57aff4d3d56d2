//! Reads secrets from the KV engines of HashiCorp Vault, versions 1 and 2. Each robot asks Vault itself, for each effect.

mod api;
mod approle;
mod client;
mod pace;
mod reference;
mod settings;

pub use reference::{Mount, Reference};
pub use settings::{Credential, Login, VaultSettings};

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_effects::SecretService;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use self::api::Api;
use self::client::Client;
use crate::count_read;

/// Vault as a source for effects. It has only the secrets that the settings name.
#[derive(Debug)]
pub struct Vault {
    client: Client,
    secrets: BTreeMap<String, Reference>,
}

impl Vault {
    /// The Vault in `settings`. `http` must follow no redirects. Nothing is sent before the first read.
    pub fn new(settings: VaultSettings, http: reqwest::Client) -> Self {
        let VaultSettings { address, namespace, login, secrets, .. } = settings;
        Self { client: Client::new(Api { http, address, namespace }, login), secrets }
    }

    async fn value(&self, reference: &Reference) -> Result<String, Error> {
        // A token may read this description of every engine in which it has a permission.
        let described = self.client.get(&format!("sys/internal/ui/mounts/{}", reference.path())).await?;
        let mount = described.as_ref().map_or(Mount::Unversioned, Mount::described_by);
        let Some(response) = self.client.get(&reference.data_path(&mount)).await? else {
            return Err(Error::new(ErrorKind::NotFound, "it does not exist")
                .with_next_step("Write the path in `vault.secrets` as for `vault kv get`, without `data/`."));
        };
        reference.value_in(&mount, &response)
    }
}

impl SecretService for Vault {
    fn read<'a>(&'a self, _: JobId, name: &'a str) -> BoxFuture<'a, Result<Option<String>, Error>> {
        Box::pin(async move {
            let Some(reference) = self.secrets.get(name) else { return Ok(None) };
            let value = self.value(reference).boxed().await.map(Some).map_err(|mut error| {
                error.message = format!("read `{reference}` from Vault: {}", error.message);
                error
            });
            count_read("vault", &value);
            // A missing secret is a response of a working server.
            let is_failing = value.as_ref().is_err_and(|error| error.kind != ErrorKind::NotFound);
            metrics::gauge!("fleet_vault_failing", "secret" => name.to_owned()).set(u8::from(is_failing));
            value
        })
    }
}

//! The section `vault`: secrets in HashiCorp Vault. Missing keys come from the variables of Vault's own client.

use std::collections::BTreeMap;

use fleet_effects::JsonClient;
use fleet_secrets::vault::{Credential, Login, Reference, VaultSettings};

use super::Section;

/// The settings, if they name secrets. Without any, variables that are meant for other programs have no effect.
pub(super) fn read(mut vault: Section<'_>) -> Option<VaultSettings> {
    let secrets = read_secrets(vault.section("secrets"));
    let address = vault.string("address").or_else(|| variable("VAULT_ADDR")).unwrap_or_default().trim().to_owned();
    let namespace = vault.string("namespace").or_else(|| variable("VAULT_NAMESPACE"));
    let ca_file = vault.string("ca-file").or_else(|| variable("VAULT_CACERT")).map(Into::into);
    let login = read_login(&mut vault);
    if !secrets.is_empty() {
        if !JsonClient::accepts(&address) {
            vault.problems.push("vault.address: expected an address with https://, here or in VAULT_ADDR".to_owned());
        }
        if login.is_none() {
            vault
                .problems
                .push("vault: set `token`, `token-file` or `role-id`, or VAULT_TOKEN or VAULT_ROLE_ID".to_owned());
        }
    }
    vault.finish();
    login.filter(|_| !secrets.is_empty()).map(|login| VaultSettings { address, namespace, ca_file, login, secrets })
}

fn read_secrets(mut secrets: Section<'_>) -> BTreeMap<String, Reference> {
    let mut references = BTreeMap::new();
    for name in secrets.left.keys().cloned().collect::<Vec<_>>() {
        match secrets.string(&name).map(|text| text.parse::<Reference>()) {
            Some(Ok(reference)) => drop(references.insert(name, reference)),
            Some(Err(problem)) => secrets.problems.push(format!("{}: {problem}", secrets.key(&name))),
            None => {}
        }
    }
    references
}

/// The file's method comes before that of the variables, and among those an AppRole before a token.
fn read_login(vault: &mut Section<'_>) -> Option<Login> {
    let from_variable = |name: &str| variable(name).map(Credential::Text);
    let (token, role_id) = (credential(vault, "token"), credential(vault, "role-id"));
    let secret_id = credential(vault, "secret-id").or_else(|| from_variable("VAULT_SECRET_ID"));
    let mount = vault.string("approle-mount").as_deref().unwrap_or("approle").trim_matches('/').to_owned();
    if token.is_some() && role_id.is_some() {
        vault.problems.push("vault: set a token or a role id, not both".to_owned());
    }
    let role = role_id.or_else(|| from_variable("VAULT_ROLE_ID"));
    let role = role.map(|role_id| Login::AppRole { mount, role_id, secret_id });
    token.map(Login::Token).or(role).or_else(|| from_variable("VAULT_TOKEN").map(Login::Token))
}

/// The key `name`, or `name-file`.
fn credential(vault: &mut Section<'_>, name: &str) -> Option<Credential> {
    let (text, file) = (vault.string(name), vault.string(&format!("{name}-file")));
    if text.is_some() && file.is_some() {
        vault.problems.push(format!("vault: set `{name}` or `{name}-file`, not both"));
    }
    text.map(Credential::Text).or_else(|| file.map(|file| Credential::File(file.into())))
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

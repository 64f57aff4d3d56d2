//! Tests of the pure parts, and of the client for Vault.
#![cfg(test)]

#[path = "suite/cipher.rs"]
mod cipher;
#[path = "suite/rules.rs"]
mod rules;
#[path = "suite/vault.rs"]
mod vault;
#[path = "suite/vault_login.rs"]
mod vault_login;
#[path = "suite/vault_server.rs"]
mod vault_server;

//! Tests of the pure parts.

#[path = "suite/cipher.rs"]
mod cipher;
#[path = "suite/rules.rs"]
mod rules;
#[path = "suite/vault.rs"]
mod vault;

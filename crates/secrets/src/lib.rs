//! Secrets of a site, and those in HashiCorp Vault.

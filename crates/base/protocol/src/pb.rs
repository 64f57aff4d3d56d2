//! Messages and services generated from `proto/`. The `.proto` files document every message and field, and the
//! generator copies their comments.

mod secrets;

use std::fmt;

/// The interface for operators and programs: package `fleet.v1`.
#[allow(missing_docs, unreachable_pub, clippy::all, clippy::wildcard_imports, clippy::large_futures)]
pub mod v1 {
    tonic::include_proto!("fleet.v1");
}

/// The interface between nodes: package `fleet.peer.v1`.
#[allow(missing_docs, unreachable_pub, clippy::all, clippy::wildcard_imports, clippy::large_futures)]
pub mod peer {
    tonic::include_proto!("fleet.peer.v1");
}

/// Without the secret, because messages may be logged.
impl fmt::Debug for v1::TriggerSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TriggerSettings")
            .field("source", &self.source)
            .field("event_type", &self.event_type)
            .field("auth", &self.auth)
            .field("has_secret", &self.secret.is_some())
            .field("directory", &self.directory)
            .finish_non_exhaustive()
    }
}

/// Without the key.
impl fmt::Debug for v1::CreateKeyResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CreateKeyResponse").field("info", &self.info).finish_non_exhaustive()
    }
}

/// Without the password.
impl fmt::Debug for v1::PutUserResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PutUserResponse").field("user", &self.user).finish_non_exhaustive()
    }
}

/// Without the password.
impl fmt::Debug for v1::LogInRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogInRequest").field("user", &self.user).finish_non_exhaustive()
    }
}

/// Without the token.
impl fmt::Debug for v1::LogInResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogInResponse").field("expires_ms", &self.expires_ms).finish_non_exhaustive()
    }
}

/// Without the code and the verifier.
impl fmt::Debug for v1::ProviderCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProviderCode").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::v1;

    #[test]
    fn secret_of_a_trigger_is_not_printed() {
        let text = |text: &str| Some(text.to_owned());
        let settings =
            v1::TriggerSettings { auth: text("hmac"), secret: text("s3cret"), ..v1::TriggerSettings::default() };
        let request = v1::PutTriggerRequest { settings: Some(settings), ..v1::PutTriggerRequest::default() };
        let printed = format!("{request:?}");
        assert!(printed.contains("hmac") && !printed.contains("s3cret"), "{printed}");
    }
}

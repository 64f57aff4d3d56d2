//! Errors of starting and using membership. Invalid packets are not errors: they are dropped and counted.

use std::io;
use std::net::SocketAddr;

use fleet_core::ErrorKind;
use fleet_core::encoding::CodecError;

/// The cause of a failed [`crate::Persistence`] call, kept for the log.
pub type PersistenceError = Box<dyn std::error::Error + Send + Sync>;

/// An error of membership.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The gossip socket cannot be opened.
    #[error("bind the gossip socket to {address}")]
    Bind {
        /// The listen address.
        address: SocketAddr,
        /// The system's error.
        source: io::Error,
    },
    /// The gossip thread or its runtime cannot be started.
    #[error("start the gossip thread")]
    Thread {
        /// The system's error.
        source: io::Error,
    },
    /// The saved members cannot be read.
    #[error("load the remembered members")]
    Load {
        /// The store's error.
        source: PersistenceError,
    },
    /// The new incarnation cannot be stored, so this node may not send anything.
    #[error("save the incarnation of this node")]
    Save {
        /// The store's error.
        source: PersistenceError,
    },
    /// The saved members have an unknown or invalid format.
    #[error(transparent)]
    SavedMembership(CodecError),
    /// The metadata does not fit into a packet, even without its tags.
    #[error("encode the metadata of this node: {bytes} bytes exceed {bytes_max}")]
    MetadataTooLarge {
        /// Its size without tags.
        bytes: usize,
        /// The size allowed.
        bytes_max: usize,
    },
    /// The keys do not form a valid keyring.
    #[error("build the gossip keyring: {reason}")]
    Keyring {
        /// The problem.
        reason: &'static str,
    },
    /// The system has no randomness, or the crypto library failed.
    #[error("prepare the gossip seal")]
    Crypto,
    /// The configuration is invalid.
    #[error("check the membership configuration: {reason}")]
    Config {
        /// The problem.
        reason: &'static str,
    },
    /// The command queue of the gossip thread is full.
    #[error("queue a command for the gossip thread: the queue is full")]
    QueueFull,
    /// The gossip thread has ended.
    #[error("reach the gossip thread: it has stopped")]
    Stopped,
}

impl Error {
    /// The error kind for callers.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Bind { source, .. } if source.kind() == io::ErrorKind::AddrInUse => ErrorKind::FailedPrecondition,
            Self::Bind { source, .. } if source.kind() == io::ErrorKind::PermissionDenied => {
                ErrorKind::PermissionDenied
            }
            Self::Bind { .. } | Self::MetadataTooLarge { .. } | Self::Keyring { .. } | Self::Config { .. } => {
                ErrorKind::InvalidInput
            }
            Self::Thread { .. } | Self::Load { .. } | Self::Save { .. } | Self::SavedMembership(_) | Self::Crypto => {
                ErrorKind::Internal
            }
            Self::QueueFull => ErrorKind::ResourceExhausted,
            Self::Stopped => ErrorKind::Unavailable,
        }
    }
}

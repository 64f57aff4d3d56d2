//! The protocol between a guard and its starter, over the guard's standard input and output. Pure.
//!
//! A frame is `version u8 | kind u8 | length u32, big-endian | payload`. Both ends are the same executable, so there is
//! only one version; it is checked anyway. The payload is output of the child, or JSON.

use std::path::PathBuf;

use fleet_core::BootInstant;
use fleet_workflow::machine::effect::OutputEncoding;
use fleet_workflow::machine::event::ProcessWarning;
use serde::{Deserialize, Serialize};

use crate::platform::{Account, Limits};
use crate::sandbox::Confinement;

/// Version of the frames.
const VERSION: u8 = 1;
/// Bytes before the payload.
const HEADER_BYTES: usize = 6;
/// Largest payload, bytes. A launch contains a script's code and the child's whole input.
const PAYLOAD_BYTES_MAX: usize = 64 * 1024 * 1024;
const KIND_MESSAGE: u8 = 0;
const KIND_STDOUT: u8 = 1;
const KIND_STDERR: u8 = 2;

/// From the starter to its guard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ToGuard {
    /// Take the lock, and respond with `Ready`. The first message for each child.
    Prepare,
    /// Start this child.
    Start(Box<Launch>),
    /// The lease now ends at this time.
    Renew(BootInstant),
    /// More data for the child's standard input.
    Input(String),
    /// Close the child's standard input.
    CloseInput,
    /// Ask the child to stop, with the signal of this name.
    Signal(String),
    /// Kill the child and its descendants.
    End,
}

/// The child to start, and its limits.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Launch {
    /// The program: a path, or a name that is searched in the `PATH` of `environment`.
    pub(crate) program: String,
    /// Code to write to a file for the program.
    pub(crate) script: Option<Script>,
    /// Its arguments.
    pub(crate) arguments: Vec<String>,
    /// Its complete environment.
    pub(crate) environment: Vec<(String, String)>,
    /// Its working directory; the guard's own directory if absent.
    pub(crate) work_dir: Option<PathBuf>,
    /// Whether `TMPDIR` is a new folder, which the guard deletes at the end.
    pub(crate) has_temporary_dir: bool,
    /// Its standard input.
    pub(crate) stdin: String,
    /// Whether the standard input stays open for more data.
    pub(crate) keeps_stdin: bool,
    /// Whether its output is read. If not, it is discarded.
    pub(crate) captures: bool,
    /// The encoding of its output.
    pub(crate) encoding: OutputEncoding,
    /// The output streams that are the child's result.
    pub(crate) results: Vec<Stream>,
    /// Limit of each of them, bytes.
    pub(crate) output_bytes_max: usize,
    /// End of the lease.
    pub(crate) lease_end: BootInstant,
    /// The most that it may use.
    pub(crate) limits: Limits,
    /// Whether it has a lower priority than the node.
    pub(crate) is_background: bool,
    /// Its user; that of the guard if absent.
    pub(crate) user: Option<Account>,
    /// Its sandbox. With one, `TMPDIR` and `HOME` are a new folder, unless `environment` has them.
    pub(crate) confinement: Option<Confinement>,
    /// Removes what the child leaves besides its processes.
    pub(crate) removal: Option<Removal>,
}

/// A command that removes what a child leaves besides its processes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Removal {
    /// The program, as for a launch.
    pub(crate) program: String,
    /// Its arguments.
    pub(crate) arguments: Vec<String>,
    /// Whether it also runs after a child that exited by itself.
    pub(crate) is_always: bool,
    /// If a child exited by itself, the node runs the command after this time, milliseconds.
    pub(crate) after_ms: Option<u64>,
    /// Its user, as for a launch. The file of a removal without one keeps the name that earlier releases gave it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) user: Option<Account>,
}

/// A script's code.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Script {
    /// Extension of the file, with its dot.
    pub(crate) suffix: String,
    /// The code.
    pub(crate) code: String,
    /// How its file is started.
    pub(crate) start: ScriptStart,
}

/// How the file of a script is started.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ScriptStart {
    /// The program gets these options, the file, and then its arguments.
    AfterOptions(Vec<String>),
    /// The file takes the place of the program. The standard library then quotes the arguments of a batch file for `cmd`.
    AsProgram,
}

/// One of a child's output streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stream {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}

/// From a guard to its starter.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum FromGuard {
    /// The guard holds the lock and waits for `Start`.
    Ready,
    /// The child has started.
    Started {
        /// Id of the child and of its process group.
        process_id: i32,
    },
    /// Output of the child. Not sent as JSON.
    #[serde(skip)]
    Output(Stream, Vec<u8>),
    /// A doubt about the child's result.
    Warning(ProcessWarning),
    /// The child and its descendants have exited. The last message for that child.
    Ended(Ending),
}

/// Why the child ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Ending {
    /// It exited with this code.
    Exited(i32),
    /// A signal from another process killed it.
    Signalled(i32),
    /// A shutdown has sent `SIGTERM` to all processes, and the child has died from it.
    ShutDown,
    /// It exceeded its limit of memory.
    OutOfMemory,
    /// It could not be started.
    NotStarted(String),
    /// It exceeded the limit of this stream, which is its result.
    OutputLimit(Stream),
    /// The starter requested it.
    Asked,
    /// The lease ended.
    LeaseEnded,
    /// The starter exited.
    StarterGone,
}

/// An invalid frame.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProtocolError {
    /// A frame of another version.
    #[error("frame of version {0}")]
    Version(u8),
    /// A frame beyond the size limit.
    #[error("frame of {0} bytes")]
    TooLarge(usize),
    /// An unknown or unexpected kind of frame.
    #[error("frame of kind {0}")]
    Kind(u8),
    /// An invalid message.
    #[error("read a message")]
    Message(#[from] serde_json::Error),
}

/// The frame for `message`.
pub(crate) fn encode_to_guard(message: &ToGuard) -> Result<Vec<u8>, ProtocolError> {
    frame(KIND_MESSAGE, &serde_json::to_vec(message)?)
}

/// The frame for `message`.
pub(crate) fn encode_from_guard(message: &FromGuard) -> Result<Vec<u8>, ProtocolError> {
    match message {
        FromGuard::Output(Stream::Stdout, bytes) => frame(KIND_STDOUT, bytes),
        FromGuard::Output(Stream::Stderr, bytes) => frame(KIND_STDERR, bytes),
        other => frame(KIND_MESSAGE, &serde_json::to_vec(other)?),
    }
}

fn frame(kind: u8, payload: &[u8]) -> Result<Vec<u8>, ProtocolError> {
    let length = u32::try_from(payload.len()).ok().filter(|_| payload.len() <= PAYLOAD_BYTES_MAX);
    let length = length.ok_or(ProtocolError::TooLarge(payload.len()))?;
    let mut bytes = Vec::with_capacity(HEADER_BYTES + payload.len());
    bytes.extend_from_slice(&[VERSION, kind]);
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend_from_slice(payload);
    Ok(bytes)
}

/// Decodes frames from a stream of bytes.
#[derive(Debug, Default)]
pub(crate) struct Decoder {
    buffer: Vec<u8>,
    read: usize,
}

impl Decoder {
    /// Adds received bytes.
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.buffer.drain(..self.read);
        self.read = 0;
        self.buffer.extend_from_slice(bytes);
    }

    /// The next complete message for a guard.
    pub(crate) fn next_to_guard(&mut self) -> Result<Option<ToGuard>, ProtocolError> {
        match self.next_frame()? {
            None => Ok(None),
            Some((KIND_MESSAGE, payload)) => Ok(Some(serde_json::from_slice(payload)?)),
            Some((kind, _)) => Err(ProtocolError::Kind(kind)),
        }
    }

    /// The next complete message from a guard.
    pub(crate) fn next_from_guard(&mut self) -> Result<Option<FromGuard>, ProtocolError> {
        Ok(match self.next_frame()? {
            None => None,
            Some((KIND_MESSAGE, payload)) => Some(serde_json::from_slice(payload)?),
            Some((KIND_STDOUT, payload)) => Some(FromGuard::Output(Stream::Stdout, payload.to_vec())),
            Some((KIND_STDERR, payload)) => Some(FromGuard::Output(Stream::Stderr, payload.to_vec())),
            Some((kind, _)) => return Err(ProtocolError::Kind(kind)),
        })
    }

    fn next_frame(&mut self) -> Result<Option<(u8, &[u8])>, ProtocolError> {
        let rest = &self.buffer[self.read..];
        let Some((&[version, kind, a, b, c, d], payload)) = rest.split_first_chunk::<HEADER_BYTES>() else {
            return Ok(None);
        };
        if version != VERSION {
            return Err(ProtocolError::Version(version));
        }
        let length = u32::from_be_bytes([a, b, c, d]) as usize;
        if length > PAYLOAD_BYTES_MAX {
            return Err(ProtocolError::TooLarge(length));
        }
        if payload.len() < length {
            return Ok(None);
        }
        self.read += HEADER_BYTES + length;
        Ok(Some((kind, &payload[..length])))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn frames_are_decoded_for_any_chunk_size() {
        let messages = [
            FromGuard::Ready,
            FromGuard::Output(Stream::Stderr, vec![0, 255, 1]),
            FromGuard::Output(Stream::Stdout, Vec::new()),
            FromGuard::Ended(Ending::Exited(3)),
        ];
        let bytes: Vec<u8> = messages.iter().flat_map(|message| encode_from_guard(message).unwrap()).collect();
        for size in 1..bytes.len() {
            let (mut decoder, mut seen) = (Decoder::default(), Vec::new());
            for piece in bytes.chunks(size) {
                decoder.push(piece);
                while let Some(message) = decoder.next_from_guard().unwrap() {
                    seen.push(message);
                }
            }
            assert_eq!(seen, messages);
        }
    }

    #[test]
    fn invalid_frames_are_rejected() {
        let renew = encode_to_guard(&ToGuard::Renew(BootInstant(Duration::from_millis(5)))).unwrap();
        for (position, value) in [(0, 9), (1, KIND_STDOUT), (2, 255), (7, b'?')] {
            let mut bytes = renew.clone();
            bytes[position] = value;
            let mut decoder = Decoder::default();
            decoder.push(&bytes);
            assert!(decoder.next_to_guard().is_err(), "byte {position}");
        }
        let mut decoder = Decoder::default();
        decoder.push(&renew);
        assert_eq!(decoder.next_to_guard().unwrap(), Some(ToGuard::Renew(BootInstant(Duration::from_millis(5)))));
    }
}

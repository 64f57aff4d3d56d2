//! Runs one health check. People see the message of its error.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use fleet_balancer::connect_directly;
use fleet_effects::supervised::Start;
use fleet_service_spec::routes::Backend;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::ProgramError;
use crate::context::Context;

/// An engine's proxy accepts every connection, and closes it within this time if nothing listens in the container.
const PROXY_CLOSES_WITHIN: Duration = Duration::from_millis(50);
/// The time in which a port of this machine accepts a connection, if it is open.
const OPEN_WITHIN: Duration = Duration::from_millis(200);
/// The host name in a check of a service that has none.
pub(crate) const LOCAL_HOST: &str = "localhost";
/// Most bytes of a response that are read.
const RESPONSE_BYTES_MAX: u64 = 64 << 10;

/// The variable of the processes of a check in a container.
pub(crate) const MARK: &str = "FLEET_CHECK=1";
/// Kills the processes that have the variable in `$0`. The end of the engine's client would leave them in the container.
pub(crate) const END_CHECKS: &str =
    r#"for p in /proc/[0-9]*; do if grep -qs "$0" $p/environ; then kill -9 ${p#/proc/} || true; fi; done"#;
/// The time for that.
const END_WITHIN: Duration = Duration::from_secs(10);

/// Why a replica has not passed a check.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CheckError {
    #[error("its container does not run")]
    NoContainer,
    #[error("cannot connect to {address}: {cause}")]
    Connect { address: String, cause: io::Error },
    #[error("the connection to {0} was closed at once")]
    Closed(String),
    #[error(transparent)]
    Transfer(io::Error),
    #[error("the response is not HTTP")]
    NotHttp,
    #[error("status {0}")]
    Status(String),
    #[error("GET {path}: {cause}")]
    Request { path: String, cause: Box<CheckError> },
    #[error(transparent)]
    Command(ProgramError),
    #[error("the check took more than {0:?}")]
    Late(Duration),
    #[error("the check took more than {0:?}, and cannot be ended without `sh` in the image")]
    Endless(Duration),
}

/// A check that is ready to run.
#[derive(Clone)]
pub(crate) enum Trial {
    Nothing,
    Tcp {
        backend: Backend,
        is_container: bool,
    },
    Http {
        backend: Backend,
        host: String,
        path: String,
    },
    /// `end` stops what a check that has timed out leaves behind.
    Command {
        start: Start,
        end: Option<Box<Start>>,
    },
}

impl Trial {
    pub(crate) async fn run(&self, context: &Context, timeout: Duration) -> Result<(), CheckError> {
        let tried = async {
            match self {
                Self::Nothing => Ok(()),
                Self::Tcp { backend, is_container } => tcp(backend, *is_container).await,
                Self::Http { backend, host, path } => {
                    let mut result = http(backend, host, path).await;
                    // Other servers offer their health only to their own machine.
                    if result.is_err() && host != LOCAL_HOST {
                        result = http(backend, LOCAL_HOST, path).await.or(result);
                    }
                    result.map_err(|cause| CheckError::Request { path: path.clone(), cause: Box::new(cause) })
                }
                Self::Command { start, .. } => context.run(start.clone()).await.map(drop).map_err(CheckError::Command),
            }
        };
        if let Ok(result) = tokio::time::timeout(timeout, tried).await {
            return result;
        }

        let Self::Command { end: Some(end), .. } = self else { return Err(CheckError::Late(timeout)) };
        match tokio::time::timeout(END_WITHIN, context.run(Start::clone(end))).await {
            Ok(Ok(_)) => Err(CheckError::Late(timeout)),
            _ => Err(CheckError::Endless(timeout)),
        }
    }
}

async fn connect(backend: &Backend) -> Result<TcpStream, CheckError> {
    connect_directly(backend).await.map_err(|cause| CheckError::Connect { address: backend.address.clone(), cause })
}

async fn tcp(backend: &Backend, is_container: bool) -> Result<(), CheckError> {
    let mut stream = connect(backend).await?;
    if is_container
        && matches!(tokio::time::timeout(PROXY_CLOSES_WITHIN, stream.read(&mut [0])).await, Ok(Ok(0) | Err(_)))
    {
        return Err(CheckError::Closed(backend.address.clone()));
    }
    Ok(())
}

async fn http(backend: &Backend, host: &str, path: &str) -> Result<(), CheckError> {
    let mut stream = connect(backend).await?;
    let request =
        format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: fleet-check\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.map_err(CheckError::Transfer)?;
    let (mut response, mut line) = (BufReader::new(stream.take(RESPONSE_BYTES_MAX)), Vec::new());
    response.read_until(b'\n', &mut line).await.map_err(CheckError::Transfer)?;
    // A server logs an error if its client leaves before the end of the response.
    let _ = tokio::time::timeout(PROXY_CLOSES_WITHIN, response.read_to_end(&mut Vec::new())).await;
    let line = String::from_utf8_lossy(&line);
    let status = line.trim_end().strip_prefix("HTTP/1.").and_then(|rest| rest.get(2..)).ok_or(CheckError::NotHttp)?;
    if status.starts_with(['2', '3']) { Ok(()) } else { Err(CheckError::Status(status.to_owned())) }
}

/// What the host learns about a run besides the results of its checks.
#[derive(Clone, Copy, Default)]
pub(crate) struct Findings {
    /// The first process and the address of a container that runs.
    pub(crate) container: Option<(i32, Option<IpAddr>)>,
    /// A port of a process that accepts connections from the network.
    pub(crate) open_port: Option<u16>,
    /// A UDP port on which a container listens, although the port is not published.
    pub(crate) unpublished_udp_port: Option<u16>,
}

/// See [`Findings::container`]. The client of the engine runs long before its container does.
pub(crate) async fn inspect_container(context: &Context, name: &str) -> Option<(i32, Option<IpAddr>)> {
    let format = "{{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}";
    let text = context.engine(&["inspect", "--format", format, name]).await.ok()?;
    let mut words = text.split_whitespace();
    let process_id = words.next()?.parse().ok().filter(|id| *id > 0)?;
    Some((process_id, words.next().and_then(|word| word.parse().ok())))
}

/// The first of `ports` that accepts a connection at `host`, the address of the node, unless that is on loopback.
pub(crate) async fn open_port(host: &str, ports: &[u16]) -> Option<u16> {
    for port in ports {
        let connected = tokio::time::timeout(OPEN_WITHIN, TcpStream::connect(format!("{host}:{port}"))).await;
        if matches!(connected, Ok(Ok(stream)) if stream.peer_addr().is_ok_and(|own| !own.ip().is_loopback())) {
            return Some(*port);
        }
    }
    None
}

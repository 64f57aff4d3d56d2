//! Runs one health check. An error is the text that people see.

use std::time::Duration;

use fleet_effects::supervised::Start;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::context::Context;

/// An engine's proxy accepts every connection, and closes it within this time if nothing listens in the container.
const PROXY_CLOSES_WITHIN: Duration = Duration::from_millis(50);
/// The host name in a check of a service that has none.
pub(crate) const LOCAL_HOST: &str = "localhost";
/// Most bytes of a response that are read.
const RESPONSE_BYTES_MAX: u64 = 64 << 10;

/// A check that is ready to run.
#[derive(Clone)]
pub(crate) enum Trial {
    Nothing,
    Tcp { address: String, is_container: bool },
    Http { address: String, host: String, path: String },
    Command(Start),
}

impl Trial {
    pub(crate) async fn run(&self, context: &Context, timeout: Duration) -> Result<(), String> {
        let tried = async {
            match self {
                Self::Nothing => Ok(()),
                Self::Tcp { address, is_container } => tcp(address, *is_container).await,
                Self::Http { address, host, path } => {
                    let mut result = http(address, host, path).await;
                    // Other servers offer their health only to their own machine.
                    if result.is_err() && host != LOCAL_HOST {
                        result = http(address, LOCAL_HOST, path).await.or(result);
                    }
                    result.map_err(|problem| format!("GET {path}: {problem}"))
                }
                Self::Command(start) => context.run(start.clone()).await.map(drop),
            }
        };
        tokio::time::timeout(timeout, tried)
            .await
            .unwrap_or_else(|_| Err(format!("the check took more than {timeout:?}")))
    }
}

async fn connect(address: &str) -> Result<TcpStream, String> {
    TcpStream::connect(address).await.map_err(|error| format!("cannot connect to {address}: {error}"))
}

async fn tcp(address: &str, is_container: bool) -> Result<(), String> {
    let mut stream = connect(address).await?;
    if is_container
        && matches!(tokio::time::timeout(PROXY_CLOSES_WITHIN, stream.read(&mut [0])).await, Ok(Ok(0) | Err(_)))
    {
        return Err(format!("the connection to {address} was closed at once"));
    }
    Ok(())
}

async fn http(address: &str, host: &str, path: &str) -> Result<(), String> {
    let mut stream = connect(address).await?;
    let request =
        format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: fleet-check\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.map_err(|error| error.to_string())?;
    let (mut response, mut line) = (BufReader::new(stream.take(RESPONSE_BYTES_MAX)), Vec::new());
    response.read_until(b'\n', &mut line).await.map_err(|error| error.to_string())?;
    // A server logs an error if its client leaves before the end of the response.
    let _ = tokio::time::timeout(PROXY_CLOSES_WITHIN, response.read_to_end(&mut Vec::new())).await;
    let line = String::from_utf8_lossy(&line);
    let status =
        line.trim_end().strip_prefix("HTTP/1.").and_then(|rest| rest.get(2..)).ok_or("the response is not HTTP")?;
    if status.starts_with(['2', '3']) { Ok(()) } else { Err(format!("status {status}")) }
}

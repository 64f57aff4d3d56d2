//! Serves one session over two streams, with one message per line.

use std::io::{self, BufRead, Read, Write};

use serde_json::Value;

use crate::Server;
use crate::protocol::{self, REQUEST_BYTES_MAX};

/// Responds to the messages in `input` until it ends.
///
/// # Errors
/// If a stream fails.
pub fn serve(name: &str, server: &mut dyn Server, mut input: impl BufRead, mut output: impl Write) -> io::Result<()> {
    loop {
        let mut line = Vec::new();
        if (&mut input).take(REQUEST_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line)? == 0 {
            return Ok(());
        }
        let response = if line.len() > REQUEST_BYTES_MAX && !line.ends_with(b"\n") {
            input.skip_until(b'\n')?;
            Some(protocol::error(&Value::Null, -32600, &format!("a message must not exceed {REQUEST_BYTES_MAX} bytes")))
        } else if line.trim_ascii().is_empty() {
            None
        } else {
            protocol::respond(name, server, &line)
        };
        if let Some(response) = response {
            output.write_all(format!("{response}\n").as_bytes())?;
            output.flush()?;
        }
    }
}

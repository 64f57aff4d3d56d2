//! `fleetd dev`: a development fleet in a temporary directory that runs until Ctrl-C.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};

use super::processes::{NodeProcess, Place, free_ports, is_free, request_to_stop};
use crate::cli::DevFlags;
use crate::terminal::say;

/// Preferred ports: the clients' defaults.
const PREFERRED_PORTS: (u16, u16) = (7_000, 8_000);
const SLOTS: u32 = 8;
const STOP_BOUND: Duration = Duration::from_secs(15);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Runs until Ctrl-C or until a node exits.
///
/// # Errors
/// If a node cannot be started or exits.
pub async fn run_dev(flags: &DevFlags) -> Result<(), Error> {
    let stop = request_to_stop()?;
    let failed =
        |source: std::io::Error| Error::new(ErrorKind::Internal, "make a temporary directory").with_source(source);
    let root = tempfile::Builder::new().prefix("fleet-dev-").tempdir().map_err(failed)?;
    let count = usize::from(flags.nodes);
    let ports = free_ports(2 * count)?;
    let mut places: Vec<Place> = (0..count)
        .map(|number| {
            Place::new(root.path(), &format!("node-{}", number + 1), ports[2 * number], ports[2 * number + 1])
        })
        .collect();
    if is_free(PREFERRED_PORTS.0) && is_free(PREFERRED_PORTS.1) {
        (places[0].port, places[0].http_port) = PREFERRED_PORTS;
    }
    let seed = places[0].endpoint();
    let mut nodes = Vec::with_capacity(count);
    for place in places {
        let seed = (!nodes.is_empty()).then_some(seed.as_str());
        nodes.push(NodeProcess::start(place, seed, SLOTS)?);
    }
    announce(&nodes);
    let outcome = tokio::select! {
        () = stop => Ok(()),
        error = first_end(&mut nodes) => Err(error),
    };
    for node in &mut nodes {
        node.stop(STOP_BOUND).await;
    }
    outcome
}

fn announce(nodes: &[NodeProcess]) {
    say("A development fleet is running: loopback only, no credentials. Ctrl-C stops and deletes it.\n");
    for node in nodes {
        let place = &node.place;
        say(format_args!("  {}  gRPC {}  web UI {}", place.name, place.endpoint(), place.url()));
    }
    say(format_args!("\nOpen {} in a browser, or submit a job:", nodes[0].place.url()));
    say(format_args!("\n  fleetctl --endpoint {} submit docs/examples/hello.yaml --wait\n", nodes[0].place.endpoint()));
}

async fn first_end(nodes: &mut [NodeProcess]) -> Error {
    loop {
        if let Some(ended) = nodes.iter_mut().find_map(|node| node.has_ended().then_some(&*node)) {
            let message = format!("node {} exited unexpectedly:\n{}", ended.place.name, ended.log_tail());
            return Error::new(ErrorKind::Internal, message);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

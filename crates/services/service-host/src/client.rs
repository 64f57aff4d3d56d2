//! The node's side: starts the host, and calls it.

use std::ffi::OsStr;
use std::io;
use std::time::Duration;

use fleet_service_spec::host::{Orders, Report};

use crate::context::Context;
use crate::program::HOST_WORD;
use crate::protocol::{Call, Reply, Settings, receive, send};
use crate::{Error, Host, platform, unit};

/// Time for a host to start, and to reply.
const HOST_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two attempts to reach a host that starts or stops.
const LOOK_EVERY: Duration = Duration::from_millis(2);
/// The file with the host's standard error.
const ERRORS_FILE: &str = "host.log";

impl Host {
    /// Calls the container engine with the rights that jobs and replicas have, and returns its name.
    ///
    /// # Errors
    /// If there is no engine, or its client fails.
    pub async fn call_engine(&self, settings: Settings) -> Result<String, Error> {
        fleet_os::private::create_dir(&self.directory).map_err(Error::Directory)?;
        let context = Context::new(&self.directory, settings);
        context.engine(&["ps", "--quiet"]).await?;
        Ok(context.engine_name().await?)
    }

    /// Makes it follow `orders`. If it does not run, it is started, unless it would have nothing to do.
    ///
    /// # Errors
    /// If it cannot be started, or does not reply.
    pub async fn order(&self, settings: &Settings, orders: &Orders) -> io::Result<Report> {
        let call = Call::Order(Box::new((settings.clone(), orders.clone())));
        if let Some(reply) = self.call(&call).await? {
            return Ok(reply.report);
        }
        if !orders.has_work() {
            return Ok(Report::idle(orders.revision));
        }
        fleet_os::private::create_dir(&self.directory)?;
        let errors = self.directory.join(ERRORS_FILE);
        let mut child = self.start(std::fs::File::create(&errors)?).await?;
        let deadline = tokio::time::Instant::now() + HOST_TIMEOUT;
        let mut has_exited = || child.as_mut().map_or(Ok(false), |child| child.try_wait().map(|end| end.is_some()));
        while !has_exited()? && tokio::time::Instant::now() < deadline {
            if let Some(reply) = self.call(&call).await? {
                return Ok(reply.report);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        let cause = match child {
            Some(_) => std::fs::read_to_string(errors)?,
            None => "see `journalctl -u fleet-services`".to_owned(),
        };
        Err(io::Error::other(format!("it does not start: {}", cause.trim())))
    }

    /// Starts it in its unit, or else as a child that writes to `errors`.
    async fn start(&self, errors: std::fs::File) -> io::Result<Option<tokio::process::Child>> {
        let in_unit = if platform::is_in_node_unit() { Some(unit::start(&self.directory).await?) } else { None };
        if matches!(in_unit, Some(Ok(()))) {
            return Ok(None);
        }

        let obstacle = in_unit.and_then(Result::err).map(|obstacle| obstacle.to_string());
        let mut arguments = vec![OsStr::new(HOST_WORD), self.directory.as_os_str()];
        arguments.extend(obstacle.iter().map(OsStr::new));
        platform::start_host(&arguments, errors).map(Some)
    }

    /// Waits up to a second for a report of another `generation`, and returns it with its own. `None` if the host does not run.
    ///
    /// # Errors
    /// If it does not reply.
    pub async fn watch(&self, generation: u64) -> io::Result<Option<(u64, Report)>> {
        Ok(self.call(&Call::Watch(generation)).await?.map(|reply| (reply.generation, reply.report)))
    }

    /// Stops its replicas, and waits until it has exited. Returns whether it was running.
    ///
    /// # Errors
    /// If it does not reply.
    pub async fn stop(&self) -> io::Result<bool> {
        let was_running = self.call(&Call::Stop).await?.is_some();
        while was_running && platform::Lock::take(&self.directory)?.is_none() {
            tokio::time::sleep(10 * LOOK_EVERY).await;
        }
        Ok(was_running)
    }

    async fn call(&self, call: &Call) -> io::Result<Option<Reply>> {
        let exchange = async {
            let Some(mut stream) = platform::connect(&self.directory).await? else { return Ok(None) };
            send(&mut stream, call).await?;
            receive(&mut stream).await.map(Some)
        };
        tokio::time::timeout(HOST_TIMEOUT, exchange)
            .await
            .unwrap_or_else(|_| Err(io::Error::other("it does not reply")))
    }
}

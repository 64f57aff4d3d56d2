//! One child under a guard, as its starter sees it: the orders for the child, its output and its end.

use std::io;
use std::path::Path;

use fleet_core::BootInstant;
use fleet_workflow::machine::event::ProcessWarning;

use crate::guard::protocol::{Ending, FromGuard, Launch, Removal, Stream, ToGuard};
use crate::guard::removal;
use crate::platform;
use crate::process::captured::Captured;
use crate::process::guards::{Guard, Guards};
use crate::process::live::LiveOutput;

/// A child and its output. Dropping it ends the child.
#[derive(Debug)]
pub(crate) struct Guarded {
    /// `None` after the child has ended, because the guard may then have another one.
    guard: Option<Guard>,
    guards: Guards,
    process_id: Option<i32>,
    /// The removal that the guard has to run at the end, and its environment.
    removal: Option<(Removal, Vec<(String, String)>)>,
    /// Receives the child's output while it runs.
    pub(crate) live: Option<LiveOutput>,
    /// The child's standard output so far.
    pub(crate) stdout: Captured,
    /// The child's standard error so far.
    pub(crate) stderr: Captured,
    /// The doubts about the child's result. Known at its end.
    pub(crate) warnings: Vec<ProcessWarning>,
}

/// An event that the guard reported.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ChildEvent {
    /// The child has started.
    Started,
    /// The child wrote output, which is in [`Guarded::stdout`] or [`Guarded::stderr`].
    Output,
    /// The child and its descendants have exited.
    Ended(Ending),
}

impl Guarded {
    /// Sends `launch` to one of `guards`, when that holds its lock.
    pub(crate) async fn start(guards: &Guards, launch: Launch) -> io::Result<Self> {
        let mut guarded = Self {
            guard: Some(guards.take().await?),
            guards: guards.clone(),
            process_id: None,
            removal: launch.removal.clone().map(|removal| (removal, launch.environment.clone())),
            live: None,
            stdout: Captured::default(),
            stderr: Captured::default(),
            warnings: Vec::new(),
        };
        guarded.order(&ToGuard::Start(Box::new(launch))).await?;
        Ok(guarded)
    }

    /// Renews the guard's lease to `end`.
    pub(crate) async fn renew(&mut self, end: BootInstant) {
        // `next_event` reports a failed guard.
        let _ = self.order(&ToGuard::Renew(end)).await;
    }

    /// Writes to the child's standard input.
    pub(crate) async fn write(&mut self, text: String) {
        let _ = self.order(&ToGuard::Input(text)).await;
    }

    /// Closes the child's standard input.
    pub(crate) async fn close_input(&mut self) {
        let _ = self.order(&ToGuard::CloseInput).await;
    }

    /// Asks the child to stop, with the signal called `name`.
    pub(crate) async fn signal(&mut self, name: &str) {
        let _ = self.order(&ToGuard::Signal(name.to_owned())).await;
    }

    /// The id of the child, once it has started.
    pub(crate) fn process_id(&self) -> Option<i32> {
        self.process_id
    }

    /// The id of the guard itself.
    pub(crate) fn guard_id(&self) -> Option<i32> {
        self.guard.as_ref()?.process.id().map(u32::cast_signed)
    }

    /// Makes the guard kill the child and its descendants.
    pub(crate) async fn end(&mut self) {
        let _ = self.order(&ToGuard::End).await;
    }

    /// The next event. If the guard died before its child, this kills the child's process group and runs the guard's
    /// removal. Cancel safe.
    pub(crate) async fn next_event(&mut self) -> io::Result<ChildEvent> {
        loop {
            let guard = self.guard.as_mut().ok_or_else(|| io::Error::other("the child has ended already"))?;
            match guard.receive().await {
                Ok(Some(FromGuard::Started { process_id })) => {
                    self.process_id = Some(process_id);
                    return Ok(ChildEvent::Started);
                }
                Ok(Some(FromGuard::Output(stream, bytes))) => {
                    if let Some(live) = &mut self.live {
                        live.add(stream, &bytes);
                    }
                    match stream {
                        Stream::Stdout => self.stdout.add(&bytes),
                        Stream::Stderr => self.stderr.add(&bytes),
                    }
                    return Ok(ChildEvent::Output);
                }
                Ok(Some(FromGuard::Ended(ending))) => {
                    // The engine of a container may leave control groups below that of the guard.
                    let was_container = self.removal.take().is_some();
                    if let Some(guard) = self.guard.take().filter(|_| !was_container) {
                        self.guards.keep(guard);
                    }
                    return Ok(ChildEvent::Ended(ending));
                }
                Ok(Some(FromGuard::Warning(warning))) => self.warnings.push(warning),
                Ok(Some(FromGuard::Ready)) => {}
                Ok(None) => {
                    self.end_orphans().await;
                    return Err(io::Error::other("the guard died"));
                }
                Err(error) => {
                    self.end_orphans().await;
                    return Err(error);
                }
            }
        }
    }

    async fn end_orphans(&mut self) {
        if let Some(guard) = &mut self.guard {
            let _ = guard.process.start_kill();
        }
        if let Some(process_id) = self.process_id.take() {
            platform::kill_group(process_id);
        }
        if let Some((removal, environment)) = self.removal.take() {
            // A separate task continues if this future is dropped.
            let folder = self.guards.dir().map(Path::to_owned);
            let removed =
                tokio::spawn(async move { removal::remove_or_delay(folder.as_deref(), &removal, &environment).await });
            let _ = removed.await;
        }
    }

    async fn order(&mut self, order: &ToGuard) -> io::Result<()> {
        match &mut self.guard {
            Some(guard) => guard.order(order).await,
            None => Ok(()),
        }
    }
}

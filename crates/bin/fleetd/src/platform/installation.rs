//! `fleetd install` and `uninstall`: a node that Windows starts, as a service or when its user signs in.
//!
//! Windows starts a supervisor, which reads the record of the installation and runs the node as its child. So neither the
//! registry nor a command line has a setting or a token, and both kinds of installation restart and stop in the same way.

mod firewall;
mod folders;
mod plan;
mod readiness;
mod record;
mod service;
mod sign_in;
mod supervisor;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use fleet_core::{Error, ErrorKind};

use self::folders::Folders;
use self::plan::Plan;
use self::readiness::Readiness;
use self::record::Record;
use self::service::WindowsService;
use self::sign_in::SignInEntry;
use crate::cli::{InstallFlags, Supervision, UninstallFlags};
use crate::terminal::say;

/// The name of the service, of the entry for the sign-in, and of the firewall rules.
const NAME: &str = "Fleet";
/// The pause between two looks at something that another process changes.
const POLL_EVERY: Duration = Duration::from_millis(100);
/// The longest wait for a supervisor to stop. It has a shorter limit of its own, even with the largest `stop.grace-ms`.
const STOP_TIMEOUT: Duration = Duration::from_secs(65 * 60);

/// What makes Windows start the supervisor.
trait Starter {
    /// Its name in messages.
    fn title(&self) -> &'static str;
    /// Creates or updates it, and starts the supervisor.
    fn start(&self, plan: &Plan) -> Result<(), Error>;
    fn is_running(&self) -> Result<bool, Error>;
    /// Returns whether the request has certainly arrived. Otherwise it must be repeated.
    fn request_stop(&self) -> Result<bool, Error>;
    /// Removes it, and returns whether it existed.
    fn remove(&self) -> Result<bool, Error>;

    /// Stops the node in order, and waits for its end.
    fn stop(&self) -> Result<(), Error> {
        let start = Instant::now();
        let mut has_arrived = false;
        while self.is_running()? {
            if start.elapsed() > STOP_TIMEOUT {
                return Err(Error::new(ErrorKind::DeadlineExceeded, "the installed node has not stopped")
                    .with_next_step("End fleetd.exe in the Task Manager, and repeat this command."));
            }
            has_arrived = has_arrived || self.request_stop()?;
            std::thread::sleep(POLL_EVERY);
        }
        Ok(())
    }
}

/// Installs the node, or restarts an installed one with the changed flags.
pub(crate) fn install(flags: &InstallFlags) -> Result<(), Error> {
    let (starter, folders) = starter(flags.at_sign_in)?;
    let earlier = Record::of_member(&folders)?;
    let account = (!flags.at_sign_in).then(|| plan::account(flags, earlier.as_ref())).transpose()?;
    folders.prepare(account.as_ref())?;
    let had_tools = plan::has_first_settings(&flags.tools, &folders);

    let installed = Plan::new(flags, earlier, account, &folders).and_then(|plan| carry_out(&plan, &*starter, &folders));
    if installed.is_err()
        && !had_tools
        && let Err(second) = plan::forget_tools(&flags.tools, &folders)
    {
        say(format_args!("Warning: {}", supervisor::describe(&second)));
    }

    // An unattended installation has no console.
    installed.inspect_err(|error| {
        let _also_returned = folders.write_failure(&supervisor::describe(error));
    })
}

fn carry_out(plan: &Plan, starter: &dyn Starter, folders: &Folders) -> Result<(), Error> {
    starter.stop()?;
    let started = start(plan, starter, folders);
    let token_removed = folders::remove_file(&folders.token());

    match started {
        Ok(readiness) => token_removed.map(|()| report(plan, starter, folders, &readiness)),
        Err(error) => {
            if let Err(second) = withdraw(plan, starter, folders).and(token_removed) {
                say(format_args!("Warning: {}", supervisor::describe(&second)));
            }
            Err(error)
        }
    }
}

fn start(plan: &Plan, starter: &dyn Starter, folders: &Folders) -> Result<Readiness, Error> {
    readiness::refuse_other_node(plan.settings.http)?;
    plan.record.save(folders)?;
    if let Some(token) = &plan.token {
        folders::write_file(&folders.token(), &token.0)?;
    }
    if plan.opens_firewall() {
        firewall::open(plan.settings.listen.port())?;
    }

    folders::remove_file(&folders.failure())?;
    starter.start(plan)?;
    readiness::wait(plan, starter, folders)
}

/// After a failure, nothing runs. Only a node that was a member before stays installed, with its earlier flags.
fn withdraw(plan: &Plan, starter: &dyn Starter, folders: &Folders) -> Result<(), Error> {
    starter.stop()?;
    if let Some(earlier) = &plan.earlier {
        earlier.save(folders)?;
        say("The node is stopped. `fleetd install` starts it with its earlier flags.");
        return Ok(());
    }
    starter.remove()?;
    if plan.opens_firewall() { firewall::close() } else { Ok(()) }
}

fn report(plan: &Plan, starter: &dyn Starter, folders: &Folders, readiness: &Readiness) {
    let settings = &plan.settings;
    say(format_args!("Installed {}.", starter.title()));
    if let Some(account) = &plan.account {
        say(format_args!("It runs as {}, and starts with Windows.", account.name));
    }
    match readiness {
        Readiness::Waiting(reasons) => say(format_args!("Warning: the node runs, but is not ready: {reasons}.")),
        Readiness::Ready if plan.is_member => say("The node was already in a fleet. It has restarted and is ready."),
        Readiness::Ready if plan.founds() => say("The node has founded a fleet and is ready."),
        Readiness::Ready => say("The node has joined the fleet and is ready."),
    }
    if plan.record.declines_vote {
        say("It has the tag `no-vote`, so it does not get the keys of its site.");
    }

    say(format_args!("  Data and logs: {}", settings.data_dir.display()));
    say(format_args!("  Settings:      {}", plan.record.config(folders).display()));
    say(format_args!("  Last failure:  {}", folders.failure().display()));
    let port = settings.listen.port();
    if plan.opens_firewall() {
        say(format_args!("The firewall rule `{NAME}` opens port {port} for TCP and UDP."));
    } else if !settings.listen.ip().is_loopback() {
        say(format_args!("Other nodes must reach port {port} over TCP and UDP. The firewall was not changed."));
    }

    if plan.founds() {
        say(format_args!("The first credential, with full access, is in {}", plan.credential().display()));
        say("To add a machine, run `fleetctl token create` with that file in `--credential`.");
    } else {
        say("`fleetctl node list` shows the node. Its settings say what jobs may do on this machine.");
    }
}

/// Stops and removes the node. Its data and settings stay.
pub(crate) fn uninstall(flags: &UninstallFlags) -> Result<(), Error> {
    let (starter, folders) = starter(flags.at_sign_in)?;
    starter.stop()?;
    if starter.remove()? {
        say(format_args!("Removed {}.", starter.title()));
    } else {
        let other = if flags.at_sign_in { "without" } else { "with" };
        say(format_args!("Did not find {}. The other kind is removed {other} `--at-sign-in`.", starter.title()));
    }
    if !flags.at_sign_in {
        firewall::close()?;
    }

    if let Some(record) = Record::load(&folders)? {
        say(format_args!("The data stays in {}", record.data_dir.display()));
        say(format_args!("The settings stay in {}", folders.settings.display()));
        say("`fleetd install` resumes this node. To take it out of its fleet, run `fleetctl node remove`.");
    }
    Ok(())
}

/// Runs the installed node until it must stop.
pub(crate) fn supervise(supervision: Supervision) -> Result<(), Error> {
    match supervision {
        Supervision::Service => service::run(),
        Supervision::SignIn => sign_in::start_in_background(&Folders::of_user()?).map(drop),
        Supervision::Background => sign_in::run(&Folders::of_user()?),
    }
}

fn starter(is_at_sign_in: bool) -> Result<(Box<dyn Starter>, Folders), Error> {
    if is_at_sign_in {
        let folders = Folders::of_user()?;
        Ok((Box::new(SignInEntry(folders.clone())), folders))
    } else {
        Ok((Box::new(WindowsService::connect()?), Folders::of_service()))
    }
}

fn own_program() -> Result<PathBuf, Error> {
    std::env::current_exe().map_err(failed("find the file of this program"))
}

/// Turns the error of a call into that of `operation`.
fn failed<Source>(operation: impl Into<String>) -> impl FnOnce(Source) -> Error
where
    Source: std::error::Error + Send + Sync + 'static,
{
    move |source| Error::new(ErrorKind::Internal, operation).with_source(source)
}

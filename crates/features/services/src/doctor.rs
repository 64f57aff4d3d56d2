//! The checks of `doctor` about the engine and the host of this node.

use std::time::Duration;

use fleet_protocol::check::Check;

use crate::Local;

/// The time for the engine. Other nodes wait only a little longer for all checks.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(3);
const HOST_CHECK: &str = "process for services";

impl Local {
    /// Its checks. Only a node that `runs_containers` needs an engine.
    pub async fn checks(&self, runs_containers: bool) -> Vec<Check> {
        let engine = if runs_containers { self.engine_check().await } else { None };
        engine.into_iter().chain(self.earlier_host_check().or_else(|| self.unit_check())).collect()
    }

    async fn engine_check(&self) -> Option<Check> {
        const NAME: &str = "container engine";
        let settings = self.settings.borrow().clone()?;
        Some(match tokio::time::timeout(ENGINE_TIMEOUT, Box::pin(self.host.call_engine(settings))).await {
            Ok(Ok(engine)) => Check::ok(NAME, format!("{engine} responds")),
            Ok(Err(problem)) => {
                Check::warn(NAME, problem.to_string(), "Repair that, or set `robot.allow.container` to false.")
            }
            Err(_) => {
                Check::warn(NAME, format!("no response within {ENGINE_TIMEOUT:?}"), "Check its load and its log.")
            }
        })
    }

    /// The reason why a host of release 0.4 still runs, if one does. `status` shows it too.
    pub fn earlier_host_check(&self) -> Option<Check> {
        self.report.borrow().as_ref().filter(|report| !report.is_current)?;
        let problem = self.adoption_problem.lock().clone();

        let check = match problem {
            Some(problem) => Check::fail(
                HOST_CHECK,
                format!(
                    "it has release 0.4 and applies no changes, because its anonymous volumes cannot be adopted: {problem}"
                ),
                "Repair that; the node then replaces the process. Do not stop the services, because that deletes these volumes.",
            ),
            None => Check::warn(
                HOST_CHECK,
                "it has release 0.4, and is replaced as soon as the site has a leader",
                "Wait. Do not stop the services, because that deletes their anonymous volumes.",
            ),
        };
        Some(check.at(&self.settings.borrow().as_ref()?.node))
    }

    fn unit_check(&self) -> Option<Check> {
        let report = self.report.borrow().clone()?;
        let detail = format!("a shutdown will kill its replicas, because {}", report.outside_unit.as_ref()?);
        let next_step = "Install the units of this release with the same drop-ins, and run `fleetctl node restart NODE --services`.";
        Some(Check::warn(HOST_CHECK, detail, next_step))
    }
}

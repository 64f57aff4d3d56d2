//! Operators' changes of the catalog: deploy, delete, import and revoke, at any node, connected or not.

use fleet_core::{Error, ErrorKind, WorkflowName};
use fleet_store::CatalogKey;

use super::copy::{Copy, signature};
use super::{CatalogWorld, Event};
use crate::judge::{Law, Violation, broken};

/// Number of workflow names; few, so that changes meet.
const NAMES: usize = 6;
/// Number of certificates that a site may revoke.
const SERIALS: usize = 40;
/// Most files of an import.
const IMPORT_MAX: usize = 5;

/// An operator's change.
#[derive(Clone, Debug)]
enum Operation {
    Deploy(Vec<(WorkflowName, Vec<u8>)>),
    Delete(WorkflowName),
    Revoke(CatalogKey),
}

async fn carry_out(copy: &Copy, operation: Operation) -> Result<(), Error> {
    match operation {
        Operation::Deploy(files) => copy.catalog.deploy(files).await.map(drop),
        Operation::Delete(name) => copy.catalog.delete(name).await,
        Operation::Revoke(key) => {
            let signed_by = signature(&key);
            copy.catalog.revoke(vec![(key, signed_by)]).await
        }
    }
}

impl CatalogWorld {
    fn name(&mut self) -> WorkflowName {
        let (name, version) = (self.random.below(NAMES), self.random.below(3));
        WorkflowName { namespace: "shop".to_owned(), name: format!("w{name}"), version: format!("1.{version}.0") }
    }

    /// A file; its content may differ for the same version.
    fn file(&mut self) -> (WorkflowName, Vec<u8>) {
        let (name, other) = (self.name(), self.random.chance(20));
        let text = format!("{name} {other} {}", "x".repeat(self.random.below(300)).len() / 300);
        (name, text.into_bytes())
    }

    fn draw_operation(&mut self, machine: usize) -> Operation {
        match self.random.below(100) {
            0..45 => Operation::Deploy(vec![self.file()]),
            45..55 => {
                let count = 2 + self.random.below(IMPORT_MAX);
                Operation::Deploy((0..count).map(|_| self.file()).collect())
            }
            55..90 => Operation::Delete(self.name()),
            _ => {
                let site = self.sites[self.machines[machine].site].name.clone();
                Operation::Revoke(CatalogKey::RevokedSerial(site, None, format!("{:02x}", self.random.below(SERIALS))))
            }
        }
    }

    /// Makes a random change at one node.
    pub(super) fn start_operation(&mut self) -> Result<(), Violation> {
        if self.is_healed {
            return Ok(());
        }
        self.event_queue.schedule(self.random.below(4_000_000) as u64, Event::Operation);
        let machine = self.random.below(self.machines.len());
        if self.machines[machine].is_removed {
            return Ok(());
        }
        // At a running machine the disk has all acknowledged entries.
        if self.random.chance(5) && self.machines[machine].copy.is_some() {
            self.machines[machine].earlier = Some(self.machines[machine].drive.snapshot());
        }
        let operation = self.draw_operation(machine);
        let told = format!("{operation:?}");
        let Some(result) = self.with(machine, true, async |copy| carry_out(copy, operation).await)? else {
            return Ok(());
        };
        let outcome = result.as_ref().map_err(|error| error.kind);
        self.say(&format!("operation at {machine}: {} {outcome:?}", &told[..told.len().min(90)]));
        match result {
            Ok(()) => self.tell(machine),
            // Refused changes may be refused, and failed writes are not acknowledged.
            Err(error) if matches!(error.kind, ErrorKind::Conflict | ErrorKind::NotFound) => Ok(()),
            Err(_) if self.machines[machine].drive.is_off() => Ok(()),
            Err(error) => {
                broken(Law::NothingBreaks, format!("an operation fails: {}", fleet_core::error::chain(&error)))
            }
        }
    }
}

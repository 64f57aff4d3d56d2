//! Starts the office of a release with the current programs, from its data directory or from its backup.

use std::process::Command;

use serde_json::Value;

use super::{BACKUP, DATA, FACTS, Office, PASSPHRASE, reception, workshop};
use crate::harness::node::binary;
use crate::releases::data::{releases, unpack};
use crate::releases::opening::{later_machine, launcher};

impl Office {
    /// A node on the day on which `release` wrote its office. The gates of its workflows are open.
    fn of_release(release: &str) -> Self {
        let facts = std::fs::read_to_string(releases().join(release).join(FACTS)).expect("the release has an office");
        let mut office = Self::new(serde_json::from_str::<Value>(&facts).expect("JSON"));
        assert_eq!(office.has_workshop(), release != workshop::RELEASE_WITHOUT);
        assert_eq!(office.has_reception(), !reception::RELEASES_WITHOUT.contains(&release));

        let mut environment = later_machine(&office.cluster, &office.facts);
        let crm = office.crm.local_addr().expect("it is bound");
        environment.push((reception::CRM_PORT.to_owned(), crm.port().to_string()));
        office.cluster.nodes[0].machine.launcher = launcher(&office.cluster, &environment);
        office.admin.environment.extend(environment);
        office.write("open", "");
        office
    }

    /// Starts a node in the data directory of `release`.
    pub(crate) fn open(release: &str) -> Self {
        let mut office = Self::of_release(release);
        let data_dir = &office.cluster.nodes[0].data_dir;
        unpack(&releases().join(release).join(DATA), data_dir);
        if office.has_workshop() {
            assert!(workshop::is_only_written_ahead(data_dir, office.fact("jobs", "last")));
        }
        office.start();
        office
    }

    /// Restores the backup of `release` on a new machine, and releases the site. The administrator keeps the old credential.
    pub(super) fn restore(release: &str) -> Self {
        let mut office = Self::of_release(release);
        let lost = office.folder().join("lost");
        unpack(&releases().join(release).join(DATA), &lost);
        office.admin.environment.push(("FLEET_CREDENTIAL".to_owned(), lost.join("admin.json").display().to_string()));
        let node = &office.cluster.nodes[0];
        let mut restore = Command::new(&node.machine.launcher[0]);
        restore.args(&node.machine.launcher[1..]).arg(binary("fleetd")).arg("restore");
        restore.arg(releases().join(release).join(BACKUP)).args(["--name", &node.name, "--listen", &node.endpoint()]);
        restore.args(["--passphrase-file", &office.write("passphrase", PASSPHRASE), "--data-dir"]).arg(&node.data_dir);
        restore.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        let restored = restore.output().expect("fleetd can be started");
        assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
        office.start();
        office
    }
}

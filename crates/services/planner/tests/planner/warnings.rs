//! The warnings of a plan about second writers, repeated runs and secrets.

use std::sync::Arc;

use fleet_planner::NodeReport;
use fleet_service_spec::host::{Health, Location, ReplicaStatus};
use fleet_service_spec::{Canary, Declared, Mount, SECOND_WRITER, SecretUse, Source};

use crate::rollouts::running;
use crate::site::{Site, name, node, service};

fn details(site: &mut Site, declared: Declared) -> String {
    site.deploy(&[declared]).expect("it is accepted")[0].details.join("\n")
}

#[test]
fn second_writer_gets_a_warning_unless_its_file_has_both() {
    for source in [Source::Volume("data".into()), Source::Path("/srv/db".into())] {
        let mounting = |short: &str, is_read_only: bool| {
            let mut declared = service(short, "one", 1);
            let mount =
                Mount { source: source.clone(), target: "data".into(), is_read_only, volume: None, label: None };
            declared.spec.mounts.push(mount);
            declared.file_services.insert(declared.name.short().to_owned());
            declared
        };

        for (next, has_warning) in [
            (mounting("postgres", false), true),
            (mounting("reader", true), false),
            (mounting("other/postgres", false), false),
            (Declared { is_always_new: true, ..mounting("db", false) }, false),
            (Declared { file_services: ["db".to_owned()].into(), ..mounting("backup", false) }, false),
        ] {
            let said = details(&mut running(&mounting("db", false)), next);
            assert_eq!(said.contains(&format!("{SECOND_WRITER}: default/db ")), has_warning, "{said}");
        }
    }
}

#[test]
fn update_of_finished_work_warns_about_its_rollback() {
    for (health, rolls_back, has_warning) in
        [(Health::Exited, true, true), (Health::Exited, false, false), (Health::Healthy, true, false)]
    {
        let mut site = running(&service("seed", "one", 1));
        site.state.services.get_mut(&name("seed")).unwrap().replicas[0].health = health;
        let mut next = service("seed", "two", 1);
        next.spec.update.rolls_back = rolls_back;

        let said = details(&mut site, next);

        assert_eq!(said.contains("the finished version 1 again"), has_warning, "{said}");
    }
}

#[test]
fn plan_says_that_a_changed_secret_repeats_a_task_or_needs_a_promotion() {
    let canary = |promote_after_ms| Some(Canary { replicas: 1, promote_after_ms });
    for (is_task, canary, expected) in [
        (true, None, Some("`key` runs it again")),
        (false, canary(None), Some("only after you promote")),
        (false, canary(Some(1_000)), None),
        (false, None, None),
    ] {
        let mut site = Site::new(1);
        for node in site.world.nodes.values_mut() {
            node.capabilities.push("secret:key".into());
        }
        let mut declared = service("app", "one", 1);
        declared.spec.secrets.push(SecretUse { name: "key".into(), target: "KEY".into(), is_variable: true });
        declared.spec.is_task = is_task;
        declared.spec.update.canary = canary;

        let said = details(&mut site, declared);

        assert_eq!(said.contains(expected.unwrap_or("secret")), expected.is_some(), "{said}");
        let at_change = site.state.secret_warnings("key").concat();
        assert_eq!(at_change.starts_with("service default/app: "), expected.is_some(), "{at_change}");
        assert!(at_change.contains(expected.unwrap_or_default()), "{at_change}");
        assert!(site.state.secret_warnings("other").is_empty());
    }
}

#[test]
fn writer_in_another_namespace_is_reported_without_its_name() {
    let mounting = |whole_name: &str, source: Source| {
        let mut declared = service(whole_name, "one", 1);
        declared.spec.mounts.push(Mount {
            source,
            target: "data".into(),
            is_read_only: false,
            volume: None,
            label: None,
        });
        declared.file_services.insert("db".to_owned());
        declared
    };

    for (first, second, has_warning) in [
        (Source::Path("/srv/db".into()), Source::Path("/srv/db/".into()), true),
        (Source::Path("/srv/db".into()), Source::Path("/srv".into()), true),
        (Source::Path("/srv".into()), Source::Path("/srv/db".into()), true),
        (Source::Path("/srv/db".into()), Source::Path("/srv/db2".into()), false),
        (Source::Volume("data".into()), Source::Volume("data".into()), false),
    ] {
        let said = details(&mut running(&mounting("payroll/db", first)), mounting("shop/db", second));

        assert_eq!(said.contains(SECOND_WRITER), has_warning, "{said}");
        assert!(!said.contains("payroll"), "{said}");
    }
}

#[test]
fn plan_says_that_a_reboot_resets_limited_attempts() {
    for (port_count, failures_max, has_warning) in
        [(0, Some(2), true), (0, Some(0), false), (0, None, false), (1, Some(2), false)]
    {
        let mut declared = service("batch", "one", 1);
        declared.spec.ports.truncate(port_count);
        declared.spec.restart.after_success = false;
        declared.spec.restart.failures_max = failures_max;

        let said = details(&mut Site::new(1), declared);

        assert_eq!(said.contains("resets the count"), has_warning, "{said}");
    }
}

#[test]
fn writer_on_another_node_counts_only_on_a_share() {
    for is_remote in [true, false] {
        let mut site = running(&service("db", "one", 1));
        let original = site.get("db").clone();
        for (number, whole_name) in [(0, "db"), (1, "payroll/db")] {
            let mut writer = original.clone();
            writer.name = name(whole_name);
            writer.replicas[0].node = node(number);

            let location = Location { source: Source::Path("/mnt/db".into()), path: "disk/db".into(), is_remote };
            let status = ReplicaStatus { locations: vec![location], ..ReplicaStatus::default() };
            let report = NodeReport { replicas: [(writer.replicas[0].id, status)].into(), ..NodeReport::default() };
            site.world.nodes.entry(node(number)).or_default().report = Some(Arc::new(report));
            site.state.services.insert(name(whole_name), writer);
        }

        let said = site.state.hidden_writers(&site.state.services[&name("db")], &site.world).concat();

        assert_eq!(said.contains(SECOND_WRITER), is_remote, "{said}");
        assert_eq!(said.contains("in a container, mount it with `:ro`"), is_remote, "{said}");
        assert!(!said.contains("payroll"), "{said}");
    }
}

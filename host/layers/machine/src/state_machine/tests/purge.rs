//! Tests of removing the rows of a module that is no longer installed.

use super::cluster::*;
use super::support::*;
use crate::types::{HostCommand, Lsn, ModuleCommand, Pairs};

fn purge(name: &str) -> HostCommand {
    HostCommand::ModuleCommand(ModuleCommand::Purge { name: name.into() })
}

fn retire(guest: &Guest) -> HostCommand {
    HostCommand::ModuleCommand(ModuleCommand::Retire { digest: guest.digest() })
}

impl Cluster {
    /// Returns the command that the leader would propose next.
    fn next_purge_step(&self) -> Option<HostCommand> {
        let since = self.node.machine.view().purge()?.since;
        Some(HostCommand::ModuleCommand(ModuleCommand::PurgeStep { since }))
    }

    /// Returns the store, the jobs and the schema version of a module.
    fn rows_of(&self, name: &str) -> Pairs {
        let named = [&[name.len() as u8], name.as_bytes()].concat();
        let prefixes = [
            [&[0x10], &named[..]].concat(),
            [&[0x0a, 0], &named[..]].concat(),
            [&[0x0a, 1], &named[..]].concat(),
            [&[0x03, 2], name.as_bytes()].concat(),
        ];
        let is_own = |key: &[u8]| prefixes.iter().any(|prefix| key.starts_with(prefix));
        self.node.dump().into_iter().filter(|(key, _)| is_own(key)).collect()
    }
}

#[test]
fn the_rows_of_a_retired_module_are_removed_step_by_step_and_no_others() {
    for disk in Disk::kinds() {
        let runtime = runtime();
        let (first, other) = (Guest::first(), Guest::written("other", "1.0.0", 1, &[]));
        let mut cluster = Cluster::on(&disk, &runtime, &first);
        cluster.ready(&other);
        cluster.send(&["pa1", "pb2", "qjpav", "qkpav"]);
        assert_eq!(cluster.rows_of("m").len(), 7);
        let refused = cluster.host(purge("m"));
        assert!(refusal(&refused).starts_with("module 'm@1.0.0' is installed"));
        cluster.host(other.activate(Some(&first)));
        cluster.send(&["pa1", "qjpav"]);
        cluster.host(retire(&first));

        let kept = cluster.rows_of("other");
        assert_eq!(kept.len(), 4);
        assert_eq!(affected(&cluster.host(purge("m"))), 1);
        assert!(refusal(&cluster.host(purge("m"))).contains("are being removed"));
        // A version that is installed meanwhile must not find half of the rows.
        cluster.ready(&first);
        let early = cluster.host(first.activate(Some(&other)));
        assert!(refusal(&early).contains("are still being removed"), "{early:?}");
        let mut steps = Vec::new();
        while let Some(step) = cluster.next_purge_step() {
            let before = cluster.rows_of("m").len();
            cluster = cluster.restart(&disk, &runtime);
            assert_eq!(affected(&cluster.host(step.clone())), 1);
            assert!(cluster.rows_of("m").len() < before);
            steps.push(step);
        }
        assert!(steps.len() > 1);
        // A deposed leader may have proposed the same step.
        assert_eq!(affected(&cluster.host(steps.remove(0))), 0);
        assert_eq!((cluster.rows_of("m"), cluster.rows_of("other")), (Pairs::new(), kept));

        // The module begins anew.
        assert_eq!(affected(&cluster.host(first.activate(Some(&other)))), 1);
        assert_eq!(cluster.node.value("a"), None);
    }
}

#[test]
fn a_removal_of_no_rows_is_refused() {
    let mut cluster = Cluster::started();
    for name in ["other", "m@1.0.0", ""] {
        let refused = cluster.host(purge(name));
        assert_eq!(refusal(&refused), format!("there are no rows of a module '{name}'"));
    }
    let step = HostCommand::ModuleCommand(ModuleCommand::PurgeStep { since: Lsn(1) });
    assert_eq!(affected(&cluster.host(step)), 0);
}

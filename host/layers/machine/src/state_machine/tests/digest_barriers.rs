//! Tests of digest barriers: where they are set, and which answers wait for them.

use std::time::{Duration, Instant};

use super::cluster::*;
use super::support::*;
use crate::state_machine::{ConfirmError, DigestBarrier, Unconfirmed};
use crate::types::{HostCommand, Lsn};

impl Cluster {
    fn unconfirmed(&self) -> Option<Unconfirmed> {
        *self.node.machine.unconfirmed().borrow()
    }

    /// Checks that the newest barrier is at the last applied entry, and that answers after `after`
    /// wait.
    fn assert_waits(&self, after: Lsn) {
        let applied = self.node.machine.applied();
        let newest = DigestBarrier { lsn: applied.lsn, digest: applied.digest };
        assert_eq!(self.unconfirmed(), Some(Unconfirmed { after, newest }));
        assert!(self.node.machine.is_confirmed(after));
        assert!(!self.node.machine.is_confirmed(Lsn(after.0 + 1)));
    }
}

#[test]
fn what_follows_an_activation_or_the_end_of_a_migration_waits_to_be_confirmed() {
    let (first, second) = (Guest::first(), Guest::serving("m", "2.0.0", 7, &[1]));
    let mut cluster = Cluster::started();
    assert_eq!(cluster.unconfirmed(), None, "nobody confirms anything");
    cluster.node.machine.keep_digest_barriers();
    // Earlier entries may include barriers that were never confirmed.
    let found = cluster.log.lsn();
    cluster.assert_waits(found);
    cluster.node.machine.confirm(found);
    cluster.ready(&second);
    // The activation is refused, so no barrier is set.
    refusal(&cluster.host(second.activate(None)));
    assert_eq!(cluster.unconfirmed(), None);

    cluster.host(second.activate(Some(&first)));
    let activated = cluster.log.lsn();
    cluster.assert_waits(activated);
    cluster.send(&["pa1"]);
    let deadline = || Instant::now() + Duration::from_millis(1);
    let waited = wait(cluster.node.machine.wait_confirmed(cluster.log.lsn(), deadline()));
    assert_eq!(waited, Err(ConfirmError::Late(activated)));
    cluster.node.machine.confirm(activated);
    assert_eq!(cluster.unconfirmed(), None);

    let step = |step| HostCommand::MigrateStep { since: activated, step };
    cluster.host(step(0));
    assert_eq!(cluster.unconfirmed(), None, "it goes on");
    cluster.host(step(1));
    let migrated = cluster.log.lsn();
    cluster.assert_waits(migrated);
    // A later barrier waits together with this one. A quarantine ends all waiting.
    let third = Guest::serving("m", "2.0.1", 7, &[1]);
    cluster.ready(&third);
    cluster.host(third.activate(Some(&second)));
    cluster.assert_waits(migrated);
    cluster.node.machine.set_quarantine("it is wrong", None).unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    let waited = wait(cluster.node.machine.wait_confirmed(cluster.log.lsn(), deadline));
    assert_eq!(waited, Err(ConfirmError::Quarantined("it is wrong".to_owned())));
}

fn wait<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.unwrap().block_on(future)
}

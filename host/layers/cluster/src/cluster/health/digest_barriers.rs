//! Confirms digest barriers: compares the state digest with the other voters at once.
//!
//! An activation and the end of a migration each set a digest barrier, and so does a start with an
//! existing state. Answers for later entries wait until a majority has the same digest. So a
//! frontend that is outvoted quarantines its state before it has acknowledged anything that follows
//! from it. If a frontend reaches no majority, one voter with the same digest is enough, provided
//! that a majority has confirmed the state of that voter.
//!
//! `health::agreement` compares the digests. `state_machine::digest_barriers` makes answers wait.

use std::time::Duration;

use tokio::time::sleep;

use crate::cluster::Health;
use crate::cluster::health::agreement::{Ask, Compared};
use crate::state_machine::DigestBarrier;
use crate::types::Backoff;

/// First and maximum pause before the voters are asked again. The pause doubles each time.
const RETRY_PAUSE: Backoff = Backoff::new(Duration::from_millis(2), Duration::from_millis(20));

/// Confirms digest barriers after this frontend has applied their entries. Never returns while the
/// state machine exists.
pub async fn confirm_digest_barriers(health: Health) {
    let machine = health.cluster().machine();
    let mut unconfirmed = machine.unconfirmed();
    loop {
        let known = unconfirmed.wait_for(Option::is_some).await.map(|known| *known);
        let Ok(known) = known else { return };
        if let Some(known) = known
            && confirm(&health, known.newest).await == Compared::Quarantined
        {
            // A quarantined state is not compared again. Wait until another state replaces it.
            let _ = machine.subscribe().changed().await;
        }
    }
}

/// Compares digests until the voters decide. The first comparison uses the digest at the barrier.
/// Each retry uses the latest digest, which covers all entries before it, because other frontends
/// may have deleted the digest at the barrier by then.
async fn confirm(health: &Health, barrier: DigestBarrier) -> Compared {
    let machine = health.cluster().machine();
    let DigestBarrier { mut lsn, mut digest } = barrier;
    let mut backoff = RETRY_PAUSE;
    loop {
        match health.compare_state(lsn, digest, Ask::Enough).await {
            Compared::Agreed => {
                machine.confirm(lsn);
                return Compared::Agreed;
            }
            Compared::Quarantined => return Compared::Quarantined,
            Compared::Undecided => {}
        }
        sleep(backoff.advance()).await;
        let applied = machine.applied();
        (lsn, digest) = (applied.lsn, applied.digest);
    }
}

//! Sends heartbeats, and runs openraft's timers only while they have something to do.
//!
//! openraft looks at its timers five times in each heartbeat interval, up to 110 times a second. An
//! idle frontend would spend much of its processor time on that. But a leader needs them only for
//! heartbeats, which this task sends instead, and a voter only once its leader is silent.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use tokio::time::sleep;

use crate::raft::Raft;
use crate::raft::config::Timing;
use crate::raft::contact::MajorityContact;
use crate::raft::service::LeaderContact;
use crate::types::TypeConfig;

/// The part of a frontend in finding out whether the leader is alive.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Duty {
    /// It leads other members and sends them heartbeats.
    Call,
    /// It is a voter, and stands for election when its leader is silent.
    Listen,
    /// It leads nobody else, or it has no vote.
    Nothing,
}

impl Duty {
    fn of(server: &RaftServerMetrics<TypeConfig>) -> Self {
        let own = server.id;
        if server.state.is_leader() {
            let leads_others = server.membership_config.nodes().any(|(node, _)| *node != own);
            return if leads_others { Self::Call } else { Self::Nothing };
        }
        // A voter whose removal is not committed yet can still be needed as the leader.
        let memberships = [&server.membership_config, &server.committed_membership_config];
        let votes = memberships.iter().any(|one| one.voter_ids().any(|voter| voter == own));
        if votes { Self::Listen } else { Self::Nothing }
    }
}

/// Sends heartbeats while this frontend leads, and switches openraft's timers on and off. Returns
/// when consensus stops. `heard` is the last heartbeat that this frontend has accepted from a
/// leader.
pub(super) async fn run_timers(
    raft: Raft,
    heard: LeaderContact,
    majority: MajorityContact,
    timing: Timing,
) {
    let (mut server, mut calls) = (raft.server_metrics(), heard.watch());
    let quiet = timing.shortest();
    loop {
        let duty = Duty::of(&server.borrow_and_update());
        let silence = heard.age().unwrap_or(Duration::MAX);
        raft.runtime_config().tick(duty == Duty::Listen && silence >= quiet);
        let pause = match duty {
            Duty::Call => {
                majority.look(&raft);
                if raft.trigger().heartbeat().await.is_err() {
                    return;
                }
                Some(timing.heartbeat())
            }
            // Each heartbeat begins this pause anew, so it ends only when they stop.
            Duty::Listen => (silence < quiet).then(|| quiet.saturating_sub(silence)),
            Duty::Nothing => None,
        };
        tokio::select! {
            changed = server.changed() => {
                if changed.is_err() {
                    return;
                }
            }
            _ = calls.changed() => {}
            () = sleep(pause.unwrap_or_default()), if pause.is_some() => {}
        }
    }
}

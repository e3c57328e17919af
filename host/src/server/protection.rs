//! Lets clients in as soon as this frontend knows whether `root` has a password.
//!
//! As long as `root` has none, every client is `root`. A frontend that starts may have an old
//! state, or none yet, from before the password was set. If it let clients in, they could write as
//! `root` through a cluster that is closed. So the servers for statements wait until the state is
//! recent.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::root_password::{self, RootPassword};
use super::tasks::Tasks;
use super::{StartError, StartOptions};
use crate::cluster::Cluster;
use crate::cluster::membership::bootstrap::FOUNDER;
use crate::config::ConfigError;

/// Maximum time that clients wait if no leader answers, or if this frontend cannot apply entries.
/// After it, the state as it is decides, so that a cluster without a password can be read without a
/// majority.
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for one attempt to get a recent state.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(20);

/// Ends a start that must give `root` its first password and cannot, because all clients would wait
/// for it. Only a leader can tell that `root` still has none.
pub(super) async fn check(options: &StartOptions, cluster: &Cluster) -> Result<(), StartError> {
    let is_first = options.root_password.as_ref().is_some_and(|password| !password.replaces());
    let file = options.config.root_password_file.as_deref();
    let Some(file) = file.filter(|_| is_first && state(cluster).1) else { return Ok(()) };
    let Err(error) = root_password::peek(file) else { return Ok(()) };
    let is_recent = cluster.catch_up_until(Instant::now() + LEADER_TIMEOUT).await.is_ok();
    if !is_recent || state(cluster) != (true, true) {
        return Ok(());
    }
    let message = format!(
        "root has no password, and root_password_file {} cannot be used: {error}; write a password \
         into the file, or remove the key and set insecure = true to leave the cluster open",
        file.display()
    );
    let source_name = options.config.source_of("root_password_file").to_owned();
    let transient = options.config.has_run_with(&["root_password_file"]);
    Err(ConfigError { source_name, message, transient }.into())
}

/// Returns a token that is cancelled when statements of clients may be served. With
/// `initial_members` that also needs the first module, before which a founding may be given up.
pub(super) fn begin(
    password: Option<RootPassword>,
    cluster: &Cluster,
    tasks: &mut Tasks,
) -> CancellationToken {
    let password = password.or_else(|| RootPassword::generated(&cluster.config().get()));
    let protected = protect(password, cluster, tasks);
    if !cluster.config().get().members.is_set() {
        return protected;
    }
    let (machine, founded) = (cluster.machine().clone(), CancellationToken::new());
    let done = founded.clone();
    tasks.add_loop("first-module", async move {
        protected.cancelled().await;
        while machine.view().active().is_none() {
            sleep(PAUSE).await;
        }
        done.cancel();
    });
    founded
}

/// Returns a token that is cancelled when the state knows whether `root` has a password. Before
/// that, a task sets the password if this start must, or else waits until the state is recent.
fn protect(
    password: Option<RootPassword>,
    cluster: &Cluster,
    tasks: &mut Tasks,
) -> CancellationToken {
    let protected = CancellationToken::new();
    let (is_known, is_open) = state(cluster);
    // A new cluster has no older password. But it may get its first one now.
    let is_new = !is_known && cluster.identity().node == FOUNDER;
    let is_first = password.as_ref().is_some_and(|password| !password.replaces());
    if !is_open || (is_new && !is_first) {
        protected.cancel();
    }
    let (cluster, done) = (cluster.clone(), protected.clone());
    if let Some(password) = password.filter(|password| is_open || password.replaces()) {
        tasks.add_loop("root-password", async move {
            password.set(&cluster).await;
            done.cancel();
        });
    } else if !protected.is_cancelled() {
        tasks.add_loop("protection", async move {
            wait_recent(&cluster).await;
            done.cancel();
        });
    }
    protected
}

/// Waits until this frontend is at most a second behind the leader, or knows that `root` has a
/// password. Gives up after [`LEADER_TIMEOUT`] without an answer of a leader. But a frontend that
/// has just joined waits without a limit, as does one that has many entries to apply.
async fn wait_recent(cluster: &Cluster) {
    let mut answered = Instant::now();
    loop {
        let deadline = Instant::now() + ATTEMPT_TIMEOUT;
        if let Ok(committed) = cluster.node().read_index().get(deadline).await {
            if cluster.wait_applied(committed, deadline).await.is_ok() {
                return;
            }
            if !is_stuck(cluster) {
                answered = Instant::now();
            }
        }
        let (is_known, is_open) = state(cluster);
        if !is_open || (is_known && answered.elapsed() >= LEADER_TIMEOUT) {
            return;
        }
        sleep(PAUSE).await;
    }
}

/// Returns whether this frontend knows its cluster, and whether `root` has no password in the
/// applied state.
fn state(cluster: &Cluster) -> (bool, bool) {
    let view = cluster.machine().view();
    (view.cluster().is_some(), view.accounts().is_open())
}

/// Returns whether this frontend applies no entries until somebody repairs it.
fn is_stuck(cluster: &Cluster) -> bool {
    cluster.machine().quarantine().is_some() || cluster.node().status().stalled.is_some()
}

/// Runs a server that executes statements, as soon as `protected` is cancelled. Returns if `stop`
/// is cancelled before.
pub(super) async fn serve_protected(
    (protected, stop): (CancellationToken, CancellationToken),
    server: impl Future<Output = ()>,
) {
    if stop.run_until_cancelled(protected.cancelled()).await.is_some() {
        server.await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_server_waits_until_the_frontend_is_protected_or_stops() {
        let (protected, stop) = (CancellationToken::new(), CancellationToken::new());
        let mut is_served = false;
        stop.cancel();
        serve_protected((protected.clone(), stop), async { is_served = true }).await;
        assert!(!is_served);
        protected.cancel();
        serve_protected((protected, CancellationToken::new()), async { is_served = true }).await;
        assert!(is_served);
    }
}

//! Makes the patches that lead from the results of a stream to its next ones.
//!
//! A patch is only a saving. A stream that lacks the turn or the memory for one sends the whole.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, timeout_at};

use super::WatchedModule;
use super::turns::Lane;
use crate::query::Memory;
use crate::session::LiveResult;

/// The time in which the comparisons for one event must begin.
const START_TIME_MAX: Duration = Duration::from_secs(1);
/// The duration after which a comparison stops searching for shared parts.
const SEARCH_TIME_MAX: Duration = Duration::from_millis(250);

/// Gives each result a patch from its base, unless another stream has done so or is doing it.
pub(super) async fn prepare(
    module: &WatchedModule,
    (user, memory): (u64, &Arc<Memory>),
    bases: Vec<Option<LiveResult>>,
    results: &[LiveResult],
) {
    let latest_start = Instant::now() + START_TIME_MAX;
    for (base, result) in bases.into_iter().zip(results) {
        if let Some(base) = base
            && let Some(slot) = result.patch_slot(&base)
        {
            let pair = (base, result.clone());
            slot.get_or_init(|| compare(module, (user, memory), pair, latest_start)).await;
        }
    }
}

/// Compares two results in a quick turn, so that patches have the threads and the limits of runs.
async fn compare(
    module: &WatchedModule,
    (user, memory): (u64, &Arc<Memory>),
    (base, result): (LiveResult, LiveResult),
    latest_start: Instant,
) -> Option<Bytes> {
    let turn = timeout_at(latest_start, module.turns.take(user, Lane::Quick)).await.ok()?;
    let memory = Arc::clone(memory);
    let compared = module.evaluator.run(user, latest_start, move |_| {
        // The thread keeps the turn, because the stream may end meanwhile.
        let _turn = turn;
        Ok(result.make_patch(&base, std::time::Instant::now() + SEARCH_TIME_MAX, &memory))
    });
    compared.await.ok()?
}

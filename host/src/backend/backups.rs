//! The record and the folder of scheduled backups, for statements and for the task that takes them.

mod record;

pub(crate) use record::{Record, SETTING};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::documents::Stores;
use crate::maintenance::backup::{TransferError, Transfers};
use crate::wasm::lower_priority;

/// The priority of the thread that makes a backup: 0 is the normal priority and 19 the lowest.
const NICENESS: i32 = 10;

/// Returns the reason why a new generation takes no backups yet. Only a cluster with external files
/// has a location to take over.
pub(crate) fn waiting_reason(has_folders: bool) -> String {
    let take_over = if has_folders { "run ALTER SYSTEM TAKE OVER WAREHOUSE, or " } else { "" };
    format!(
        "this cluster was restored or recovered, and takes no scheduled backup until it is told \
         that it is the real one: {take_over}set backup_location with ADMIN SET FRONTEND CONFIG"
    )
}

/// Checks that this frontend can keep backups in a folder.
pub(super) async fn check_location(config: &Config, url: &str) -> Result<(), String> {
    let (stores, url) = (Stores::of_frontend(config), url.to_owned());
    let check = move |transfers: &Transfers| transfers.try_out(&transfers.prepare(&url)?);
    on_thread(&stores, &CancellationToken::new(), check).await
}

/// Runs blocking work on a thread of its own, at a lower priority than consensus.
pub(crate) async fn on_thread<T: Send + 'static>(
    stores: &Stores,
    stop: &CancellationToken,
    work: impl FnOnce(&Transfers) -> Result<T, TransferError> + Send + 'static,
) -> Result<T, String> {
    let transfers =
        Transfers { stores: stores.clone(), runtime: Handle::current(), stop: stop.clone() };
    let (sender, result) = oneshot::channel();
    let thread = std::thread::Builder::new().name("backup".to_owned()).spawn(move || {
        lower_priority(NICENESS);
        // A send error means that nobody waits any more.
        let _ = sender.send(work(&transfers).map_err(|error| error.to_string()));
    });
    thread.map_err(|error| format!("cannot start a thread: {error}"))?;
    result.await.unwrap_or_else(|_| Err("a bug in this frontend ended the backup".to_owned()))
}

//! Tells the catalog for which catalogs a worker has an engine.

use std::time::Duration;

use quorate_sql::quote_string;
use tokio::time::Instant;

use super::{Count, Kind, Worker};
use crate::statements::{Reading, is_transient};

/// Time after which an offer is repeated: the cluster may have been restored from a backup.
const REPEAT_PAUSE: Duration = Duration::from_secs(300);
/// Time after which a refused offer is repeated.
const REFUSED_PAUSE: Duration = Duration::from_secs(15);

/// The catalogs for which there is an engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Offer {
    /// All catalogs but these.
    AllExcept(Vec<String>),
    /// Only these catalogs.
    Only(Vec<String>),
}

/// The last offer, and the time for its repetition.
pub(super) type Sent = Option<(Offer, Option<Instant>)>;

/// Sends the offer of a worker if it has changed, or if its repetition is due.
pub(super) async fn send(worker: &Worker, counts: &[Count], sent: &mut Sent) {
    let (Worker { parts, settings, .. }, nothing) = (worker, Offer::Only(Vec::new()));
    // A worker that takes no compactions tells nothing about those that do.
    let takes_compactions = settings.kinds.contains(&Kind::Merge);
    let Some(offer) = parts.engines.offer().filter(|_| takes_compactions) else { return };
    let is_due = match sent {
        Some((last, at)) => *last != offer || at.is_some_and(|at| at <= Instant::now()),
        // The lack of an engine matters only where compactions are wanted.
        None => offer != nothing || counts.iter().any(|count| count.kind == Kind::Merge),
    };
    if !is_due {
        return;
    }
    let list = |names: &[String]| {
        names.iter().map(|name| quote_string(name)).collect::<Vec<_>>().join(", ")
    };
    let catalogs = match &offer {
        Offer::AllExcept(names) if names.is_empty() => "ALL".to_owned(),
        Offer::AllExcept(names) => format!("ALL EXCEPT {}", list(names)),
        Offer::Only(names) if names.is_empty() => "NONE".to_owned(),
        Offer::Only(names) => list(names),
    };
    let statement = format!("OFFER ENGINE {} FOR {catalogs}", quote_string(&settings.name));
    let pause = match parts.cluster.run(&statement, Reading::Local).await {
        Ok(_) => (offer != nothing).then_some(REPEAT_PAUSE),
        Err(error) if is_transient(&error) => return,
        Err(_) => Some(REFUSED_PAUSE),
    };
    *sent = Some((offer, pause.map(|pause| Instant::now() + pause)));
}

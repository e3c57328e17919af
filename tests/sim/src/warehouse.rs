//! The warehouse: the object store with the metadata files of Iceberg tables. All frontends share
//! it. Its answers are late, are errors although the call takes effect, or never come.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::BoxStream;
use quorate::documents::{
    DocumentStore, Listed, Location, MemoryDocuments, StoreError, StoreErrorKind,
};
use tokio::time::sleep;

use super::context::Context;
use super::mutation::Mutation;

/// Time of a usual call, in milliseconds.
const USUAL_MS: RangeInclusive<u64> = 0..=20;
/// Time of a slow call, in milliseconds.
const SLOW_MS: RangeInclusive<u64> = 100..=4_000;
/// Time after which a client of a real store stops waiting for an answer.
const GIVEN_UP: Duration = Duration::from_secs(20);
/// Probability that [`Mutation::LostDocument`] loses a document, in millionths.
const LOSS_RATE: u64 = 50_000;

/// The fault of one call.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// The call takes seconds.
    Slow,
    /// The call changes nothing, and its answer says so.
    Unavailable,
    /// The call takes effect, but its answer is an error.
    Lost,
    /// The call takes effect, but no answer comes.
    Silent,
    /// The answer is an error, and the call takes effect after that.
    Late,
    /// The call is carried out twice. The answer is that of the second time.
    Twice,
}

/// All faults with their names in the report.
const FAULTS: [(Fault, &str); 6] = [
    (Fault::Slow, "warehouse: slow calls"),
    (Fault::Unavailable, "warehouse: calls refused"),
    (Fault::Lost, "warehouse: answers lost"),
    (Fault::Silent, "warehouse: calls without an answer"),
    (Fault::Late, "warehouse: calls that take effect after an error"),
    (Fault::Twice, "warehouse: calls carried out twice"),
];

/// The answer of the store.
type Answer<T> = BoxFuture<'static, Result<T, StoreError>>;

/// The access of one frontend to the warehouse.
pub(super) struct Warehouse(pub Arc<Context>);

impl Warehouse {
    /// Makes a call, with a fault if the dice want one.
    pub fn call<T: Send + 'static>(
        &self,
        act: impl Fn(&MemoryDocuments) -> Answer<T> + Send + Sync + 'static,
    ) -> Answer<T> {
        let context = Arc::clone(&self.0);
        let call = async move {
            let (dice, documents) = (&context.dice, &context.documents);
            let fails = dice.chance(context.warehouse_fault_rate.load(Ordering::Relaxed));
            let fault = fails.then(|| *dice.pick(&FAULTS)).map(|(fault, name)| {
                context.count(name);
                fault
            });
            let takes_ms = if fault == Some(Fault::Slow) { SLOW_MS } else { USUAL_MS };
            sleep(Duration::from_millis(dice.within(&takes_ms))).await;
            let error = |kind| Err(StoreError::new(kind, "simulated"));
            match fault {
                None | Some(Fault::Slow) => act(documents).await,
                Some(Fault::Unavailable) => error(StoreErrorKind::Unavailable),
                Some(Fault::Lost) => {
                    drop(act(documents));
                    error(StoreErrorKind::Unknown)
                }
                Some(Fault::Silent) => {
                    drop(act(documents));
                    sleep(GIVEN_UP).await;
                    error(StoreErrorKind::Unknown)
                }
                Some(Fault::Late) => {
                    let (documents, later) = (documents.clone(), dice.within(&SLOW_MS));
                    tokio::spawn(async move {
                        sleep(Duration::from_millis(later)).await;
                        drop(act(&documents));
                    });
                    error(StoreErrorKind::Unknown)
                }
                Some(Fault::Twice) => {
                    drop(act(documents));
                    act(documents).await
                }
            }
        };
        call.boxed()
    }
}

/// [`MemoryDocuments`] takes effect when it is called, so a future can be dropped.
impl DocumentStore for Warehouse {
    fn get(&self, location: &Location) -> Answer<Option<Bytes>> {
        let location = location.clone();
        self.call(move |documents| documents.get(&location))
    }

    fn create(&self, location: &Location, content: Bytes) -> Answer<()> {
        if self.0.has(Mutation::LostDocument) && self.0.dice.chance(LOSS_RATE) {
            return ready(Ok(())).boxed();
        }
        let location = location.clone();
        self.call(move |documents| documents.create(&location, content.clone()))
    }

    fn delete(&self, location: &Location) -> Answer<()> {
        let location = location.clone();
        self.call(move |documents| documents.delete(&location))
    }

    fn list(&self, folder: &Location) -> BoxStream<'static, Result<Listed, StoreError>> {
        self.0.documents.list(folder)
    }
}

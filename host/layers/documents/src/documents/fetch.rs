//! Loads a document from its store, with the memory for it charged beforehand.
//!
//! Many requests can read large documents at once. If those were charged only on arrival, they
//! could fill the machine on their way.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_wire::Failure;
use tokio::time::Instant;

use super::folders::{Folder, failed};
use super::store::SizeCheck;
use super::{Documents, Location, StoreError, StoreErrorKind};

/// The size up to which a document is loaded whatever memory is left, in bytes. A command that has
/// run may need such a document for its answer.
const UNRESERVED_BYTES_MAX: u64 = 1 << 20;

/// Sets a charge to a number of bytes, or refuses that. Dropping it releases the charge.
type Meter = Box<dyn FnMut(usize) -> Result<(), Failure> + Send + Sync>;
/// Creates meters.
pub(super) type Meters = Arc<dyn Fn() -> Meter + Send + Sync>;

/// The memory for a document that is on its way.
struct Reservation {
    meter: Option<Meter>,
    /// The reason why there is no memory. An error of the store cannot carry its code.
    refusal: Option<Failure>,
}

impl Reservation {
    fn resize(&mut self, bytes: u64) -> Result<(), StoreError> {
        if bytes > UNRESERVED_BYTES_MAX
            && let Some(meter) = &mut self.meter
            && let Err(refusal) = meter(bytes as usize)
        {
            self.refusal = Some(refusal);
            return Err(StoreError::new(StoreErrorKind::TooLarge, "there is no memory for it"));
        }
        Ok(())
    }
}

impl Documents {
    /// Returns the charged content of a document, unless it is larger than `bytes_max`.
    pub(super) async fn fetch(
        &self,
        folder: &Folder,
        location: &Location,
        bytes_max: usize,
        deadline: Instant,
    ) -> Result<Option<Bytes>, Failure> {
        let meter = self.meters.as_ref().map(|meters| meters());
        let reservation = Arc::new(Mutex::new(Reservation { meter, refusal: None }));
        let reserving = Arc::clone(&reservation);
        let check_size: SizeCheck = Arc::new(move |bytes: u64| {
            StoreError::check_size(bytes, bytes_max)?;
            reserving.lock().resize(bytes)
        });

        let get = || self.inner.store.get_in(&folder.location, location, Arc::clone(&check_size));
        let found = folder.calls.make(deadline, get).await;

        // The charge of the content takes the place of the reservation.
        let mut reservation = reservation.lock();
        reservation.meter = None;
        match found {
            Ok(content) => Ok(content.map(|content| self.charged(content))),
            Err(error) => {
                Err(reservation.refusal.take().unwrap_or_else(|| failed(location, &error)))
            }
        }
    }
}

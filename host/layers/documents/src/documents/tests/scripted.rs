//! A store in memory that fails as a test says.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::BoxStream;
use parking_lot::Mutex;

use crate::documents::{
    DocumentStore, Listed, Location, MemoryDocuments, StoreError, StoreErrorKind,
};

/// The fault of one creation.
#[derive(Clone, Copy)]
pub enum Fault {
    /// The document is written, but the answer is an error without a clear meaning.
    Lost,
    /// The document is written, but no answer comes.
    Hangs,
    /// The store refuses the call for now.
    Unavailable,
}

#[derive(Clone, Default)]
pub struct Scripted {
    pub memory: MemoryDocuments,
    state: Arc<State>,
}

#[derive(Default)]
struct State {
    next_create: Mutex<Option<Fault>>,
    hangs: AtomicBool,
    reads: Mutex<BTreeMap<Location, usize>>,
}

impl Scripted {
    /// Sets the fault of the next creation.
    pub fn next_create(&self, fault: Fault) {
        *self.state.next_create.lock() = Some(fault);
    }

    /// From now on, nothing is answered.
    pub fn hang(&self) {
        self.state.hangs.store(true, Ordering::Relaxed);
    }

    pub fn reads_of(&self, location: &Location) -> usize {
        self.state.reads.lock().get(location).copied().unwrap_or_default()
    }

    fn answer<T: Send + 'static>(
        &self,
        answer: BoxFuture<'static, Result<T, StoreError>>,
    ) -> BoxFuture<'static, Result<T, StoreError>> {
        if self.state.hangs.load(Ordering::Relaxed) { pending().boxed() } else { answer }
    }
}

impl DocumentStore for Scripted {
    fn get(&self, location: &Location) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        *self.state.reads.lock().entry(location.clone()).or_default() += 1;
        self.answer(self.memory.get(location))
    }

    fn create(
        &self,
        location: &Location,
        content: Bytes,
    ) -> BoxFuture<'static, Result<(), StoreError>> {
        let error = |kind| ready(Err(StoreError::new(kind, "as the test says"))).boxed();
        match self.state.next_create.lock().take() {
            Some(Fault::Unavailable) => error(StoreErrorKind::Unavailable),
            None => self.answer(self.memory.create(location, content)),
            Some(Fault::Lost) => {
                drop(self.memory.create(location, content));
                error(StoreErrorKind::Unknown)
            }
            Some(Fault::Hangs) => {
                drop(self.memory.create(location, content));
                pending().boxed()
            }
        }
    }

    fn delete(&self, location: &Location) -> BoxFuture<'static, Result<(), StoreError>> {
        self.answer(self.memory.delete(location))
    }

    fn list(&self, folder: &Location) -> BoxStream<'static, Result<Listed, StoreError>> {
        self.memory.list(folder)
    }
}

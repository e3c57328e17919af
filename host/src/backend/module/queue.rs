//! The requests of this frontend that wait for the turn of a key.
//!
//! The first request of a queue is evaluated. Its command may also do the work of others, its
//! *companions*. Before it is proposed, each of them gets a *share* of it, all or none. A request
//! with a share cannot withdraw, and is offered to no other command until the share is cleared,
//! which happens only if the command has surely changed nothing. So the work of a request is done
//! at most once, and never after its client was told that nothing was changed.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::session::StatementContext;
use crate::types::{Caller, CallerClaims, Cancel};
use crate::wasm::Request;

/// Maximum number of requests in the queue of one key.
const REQUESTS_MAX: usize = 4096;
/// Maximum number of bytes of these requests.
const BYTES_MAX: usize = 256 << 20;
/// Maximum number of requests that are offered to one evaluation.
const COMPANIONS_MAX: usize = 64;
/// Maximum number of bytes of these requests.
const COMPANION_BYTES_MAX: usize = 4 << 20;
/// Minimum time that a request has left when it is offered. Otherwise it would probably leave
/// before the proposal, or end with an unknown outcome.
const TIME_LEFT_MIN: Duration = Duration::from_millis(500);

/// The queues of all keys. `S` is a share.
pub struct Queues<S>(Mutex<BTreeMap<Bytes, Queue<S>>>);

type Queue<S> = VecDeque<Arc<Waiter<S>>>;

impl<S> Default for Queues<S> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

/// A request in a queue.
pub struct Waiter<S> {
    /// The request as the evaluation of another one gets it.
    pub request: Arc<Request>,
    pub deadline: Instant,
    caller: Caller,
    module: Option<String>,
    database: Option<String>,
    cancel: Cancel,
    state: Mutex<State<S>>,
    changed: Notify,
}

struct State<S> {
    is_withdrawn: bool,
    share: Option<Arc<S>>,
}

/// The place of a request in a queue. It is given up when it is dropped.
pub struct Place<'a, S> {
    queues: &'a Queues<S>,
    pub key: Bytes,
    pub waiter: Arc<Waiter<S>>,
}

impl<S> Queues<S> {
    /// Adds a request at the end of the queue of a key.
    pub fn enter(
        &self,
        key: Bytes,
        context: &StatementContext,
        request: &Arc<Request>,
    ) -> Result<Place<'_, S>, Failure> {
        let mut queues = self.0.lock();
        let queue = queues.entry(key.clone()).or_default();
        let bytes = queue.iter().map(|waiter| waiter.request.size()).sum::<usize>();
        if queue.len() >= REQUESTS_MAX || bytes >= BYTES_MAX {
            let message = "too many requests wait on this frontend to change the same object; \
                           nothing was changed. Try again later";
            return Err(Failure::of(errors::BUSY, message));
        }
        let waiter = Arc::new(Waiter {
            request: Arc::clone(request),
            deadline: context.deadline,
            // The tasks of an engine have a token each, and should still share a command.
            caller: Caller { claims: CallerClaims::None, ..context.caller.clone() },
            module: context.module.clone(),
            database: context.database.clone(),
            cancel: context.cancel.clone(),
            state: Mutex::new(State { is_withdrawn: false, share: None }),
            changed: Notify::new(),
        });
        queue.push_back(Arc::clone(&waiter));
        Ok(Place { queues: self, key, waiter })
    }
}

impl<S> Waiter<S> {
    /// Keeps all commands from serving this request. Returns false if one does already.
    pub fn withdraw(&self) -> bool {
        let mut state = self.state.lock();
        state.is_withdrawn |= state.share.is_none();
        state.is_withdrawn
    }

    /// Takes back a share whose command has surely changed nothing.
    pub fn clear(&self, share: &Arc<S>) {
        self.state.lock().share.take_if(|own| Arc::ptr_eq(own, share));
    }

    fn is_open(&self, state: &State<S>) -> bool {
        !state.is_withdrawn && state.share.is_none() && !self.cancel.is_cancelled()
    }
}

/// Gives a share to all companions, which must be in the order of their queue. Gives it to none and
/// returns false if one has left.
pub fn share_with<S>(companions: &[Arc<Waiter<S>>], share: &Arc<S>) -> bool {
    let mut states: Vec<_> = companions.iter().map(|waiter| waiter.state.lock()).collect();
    if !companions.iter().zip(&states).all(|(waiter, state)| waiter.is_open(state)) {
        return false;
    }
    for (waiter, state) in companions.iter().zip(&mut states) {
        state.share = Some(Arc::clone(share));
        waiter.changed.notify_one();
    }
    true
}

impl<S> Place<'_, S> {
    /// Waits until the request has a share, or else is the first of its queue.
    pub async fn wait(&self) -> Option<Arc<S>> {
        loop {
            // Comes first, because the request before may give a share just before it leaves.
            let is_first = self.is_first();
            let share = self.waiter.state.lock().share.clone();
            if is_first || share.is_some() {
                return share;
            }
            self.waiter.changed.notified().await;
        }
    }

    fn is_first(&self) -> bool {
        let queues = self.queues.0.lock();
        let first = queues.get(&self.key).and_then(VecDeque::front);
        first.is_some_and(|first| Arc::ptr_eq(first, &self.waiter))
    }

    /// Returns the requests that a command of this first request may serve, the oldest first.
    pub fn companions(&self) -> Vec<Arc<Waiter<S>>> {
        let (own, queues) = (&*self.waiter, self.queues.0.lock());
        let soon = Instant::now() + TIME_LEFT_MIN;
        let (mut found, mut bytes) = (Vec::new(), 0);
        for other in queues.get(&self.key).into_iter().flatten().skip(1) {
            let size = other.request.size();
            let fits =
                matches!((&*own.request, &*other.request), (Request::Http(_), Request::Http(_)))
                    && (&own.caller, &own.database) == (&other.caller, &other.database)
                    && own.module == other.module
                    && other.deadline > soon
                    && bytes + size <= COMPANION_BYTES_MAX;
            if fits && other.is_open(&other.state.lock()) {
                bytes += size;
                found.push(Arc::clone(other));
            }
            if found.len() == COMPANIONS_MAX {
                break;
            }
        }
        found
    }
}

impl<S> Drop for Place<'_, S> {
    fn drop(&mut self) {
        self.waiter.withdraw();
        let mut queues = self.queues.0.lock();
        let Some(queue) = queues.get_mut(&self.key) else { return };
        queue.retain(|waiter| !Arc::ptr_eq(waiter, &self.waiter));
        match queue.front() {
            Some(first) => first.changed.notify_one(),
            None => drop(queues.remove(&self.key)),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use futures_util::FutureExt;

    use super::*;

    fn context() -> StatementContext {
        StatementContext::without_session(Instant::now() + Duration::from_secs(60))
    }

    fn enter<'a>(
        queues: &'a Queues<u8>,
        context: &StatementContext,
        bytes: usize,
    ) -> Place<'a, u8> {
        queues.enter("t".into(), context, &Arc::new(Request::Http(vec![0; bytes]))).unwrap()
    }

    fn sizes(companions: &[Arc<Waiter<u8>>]) -> Vec<usize> {
        companions.iter().map(|waiter| waiter.request.size()).collect()
    }

    #[tokio::test]
    async fn requests_become_the_first_in_the_order_in_which_they_came() {
        let queues = Queues::default();
        let [first, second, third] = [1, 2, 3].map(|bytes| enter(&queues, &context(), bytes));
        assert_eq!(first.wait().now_or_never(), Some(None));
        assert_eq!(second.wait().now_or_never(), None);
        let (share, ()) = tokio::join!(second.wait(), async { drop(first) });
        assert_eq!((share, third.wait().now_or_never()), (None, None));
        drop((second, third));
        assert!(queues.0.lock().is_empty());
    }

    #[tokio::test]
    async fn only_http_requests_of_the_same_caller_and_module_with_time_left_are_offered() {
        let queues = Queues::default();
        let first = enter(&queues, &context(), 0);
        let other_roles = Caller { roles: Vec::new(), ..Caller::root() };
        let text = Arc::new(Request::Text("x".to_owned()));
        let _others = [
            enter(&queues, &StatementContext { caller: other_roles, ..context() }, 2),
            enter(&queues, &StatementContext { deadline: Instant::now(), ..context() }, 3),
            enter(&queues, &StatementContext { module: Some("kv".to_owned()), ..context() }, 4),
            enter(&queues, &context(), COMPANION_BYTES_MAX + 1),
            queues.enter("t".into(), &context(), &text).unwrap(),
        ];
        let _same: Vec<_> = (10..100).map(|bytes| enter(&queues, &context(), bytes)).collect();
        assert_eq!(sizes(&first.companions()), (10..10 + COMPANIONS_MAX).collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn nobody_gets_a_share_if_one_companion_has_left_or_was_cancelled() {
        let (queues, cancelled) = (Queues::default(), context());
        let [first, stays, leaves] = [1, 2, 3].map(|bytes| enter(&queues, &context(), bytes));
        let _cancelled = enter(&queues, &cancelled, 4);
        let offered = first.companions();
        drop(leaves);
        assert!(!share_with(&offered, &Arc::new(7)));
        let offered = first.companions();
        assert_eq!(sizes(&offered), [2, 4]);
        cancelled.cancel.cancel();
        assert!(!share_with(&offered, &Arc::new(7)));
        assert_eq!(stays.wait().now_or_never(), None);
    }

    #[tokio::test]
    async fn a_share_outlasts_the_first_request_and_binds_until_it_is_cleared() {
        let (queues, share) = (Queues::default(), Arc::new(7));
        let [first, second] = [1, 2].map(|bytes| enter(&queues, &context(), bytes));
        assert!(share_with(&first.companions(), &share));
        assert!(first.companions().is_empty());
        drop(first);
        second.waiter.clear(&Arc::new(7));
        assert_eq!(second.wait().await, Some(Arc::clone(&share)));
        assert!(!second.waiter.withdraw());
        second.waiter.clear(&share);
        assert_eq!(second.wait().await, None);
        assert!(second.waiter.withdraw());
    }

    #[tokio::test]
    async fn a_full_queue_refuses_with_an_error_that_can_be_repeated() {
        let (queues, context) = (Queues::default(), context());
        let _all: Vec<_> = (0..REQUESTS_MAX).map(|_| enter(&queues, &context, 0)).collect();
        let request = Arc::new(Request::Http(Vec::new()));
        assert!(errors::BUSY.is(&queues.enter("t".into(), &context, &request).err().unwrap()));
        assert!(queues.enter("other".into(), &context, &request).is_ok());
    }
}

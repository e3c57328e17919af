//! Pools for which users compete. No user can have a whole one.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A value for each user, which lasts as long as a request or stream of that user holds it.
pub struct PerUser<T>(Mutex<BTreeMap<u64, Weak<T>>>);

impl<T> Default for PerUser<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> PerUser<T> {
    /// Returns the value of a user, or makes it if nobody holds it.
    pub fn get(&self, user: u64, make: impl FnOnce() -> Arc<T>) -> Arc<T> {
        let mut all = self.0.lock();
        if let Some(shared) = all.get(&user).and_then(Weak::upgrade) {
            return shared;
        }

        // Users who have left are removed now and then, so that a new user costs little on average.
        if all.len().is_power_of_two() {
            all.retain(|_, shared| shared.strong_count() > 0);
        }
        let shared = make();
        all.insert(user, Arc::downgrade(&shared));
        shared
    }
}

/// A semaphore of whose permits one user can have only a part. A user waits for its own part first,
/// so its further requests do not stand in the queue before those of other users.
pub struct FairSemaphore {
    shared: Arc<Semaphore>,
    users: PerUser<Semaphore>,
    own_max: usize,
}

/// A permit of a [`FairSemaphore`]. Dropping it frees the permit.
#[derive(Debug)]
pub struct FairPermit {
    _permits: [OwnedSemaphorePermit; 2],
}

impl FairSemaphore {
    /// Creates so many permits, of which one user can have `own_max`.
    pub fn new(permits: usize, own_max: usize) -> Self {
        assert!((1..permits).contains(&own_max), "a user gets some permits, and not all");
        Self { shared: Arc::new(Semaphore::new(permits)), users: PerUser::default(), own_max }
    }

    /// Waits for a permit.
    pub async fn acquire(&self, user: u64) -> FairPermit {
        const OPEN: &str = "nothing closes these semaphores";
        let own = self.of_user(user).acquire_owned().await.expect(OPEN);
        let shared = Arc::clone(&self.shared).acquire_owned().await.expect(OPEN);
        FairPermit { _permits: [own, shared] }
    }

    /// Takes a permit, if one is free for this user.
    pub fn try_acquire(&self, user: u64) -> Option<FairPermit> {
        let own = self.of_user(user).try_acquire_owned().ok()?;
        let shared = Arc::clone(&self.shared).try_acquire_owned().ok()?;
        Some(FairPermit { _permits: [own, shared] })
    }

    fn of_user(&self, user: u64) -> Arc<Semaphore> {
        self.users.get(user, || Arc::new(Semaphore::new(self.own_max)))
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_user_who_waits_for_more_than_its_part_keeps_nobody_else_waiting() {
        let pool = FairSemaphore::new(3, 2);
        let mut held = vec![pool.acquire(1).await, pool.acquire(1).await];
        let mut third = pin!(pool.acquire(1));
        assert!(third.as_mut().now_or_never().is_none());

        let other = pool.acquire(2).now_or_never();
        assert!(other.is_some() && pool.try_acquire(3).is_none());
        held.pop();
        assert!(third.now_or_never().is_some());
    }

    #[test]
    fn users_who_hold_nothing_are_forgotten() {
        let pool = FairSemaphore::new(3, 2);
        assert!((0..1000).all(|user| pool.try_acquire(user).is_some()));
        assert_eq!(pool.users.0.lock().len(), 1);
    }
}

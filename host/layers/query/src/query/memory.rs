//! Accounts of the memory that clients use.
//!
//! A frontend has one account for all its clients. Each session and each query has its own account
//! with its own limit, called a part. The memory of a part also counts in the account of the
//! frontend, except for its first `bytes_free` bytes. So sessions and small statements still work
//! while others use up the memory of the frontend.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use quorate_wire::{Failure, errors};

/// Changes a charge to a number of bytes, as [`Held::resize`] does.
type Meter = Box<dyn FnMut(usize) -> Result<(), Failure> + Send + Sync>;

/// An account with a limit.
#[derive(Debug)]
pub struct Memory {
    /// The name of the limit and the remedy, for error messages.
    limit: &'static str,
    used: AtomicUsize,
    bytes_max: usize,
    /// The bytes that the machine has left for this account.
    available: AtomicUsize,
    /// True if a charge was refused because of `available`.
    was_short: AtomicBool,
    /// The number of bytes of this account that do not count in `whole`. Only memory beyond them
    /// does.
    bytes_free: usize,
    /// The account of the frontend. `None` for that account itself.
    whole: Option<Arc<Self>>,
}

impl Memory {
    /// Creates the account of a frontend.
    pub fn of_frontend(bytes_max: usize) -> Arc<Self> {
        let limit = "client_mem_limit, which all clients of this frontend share; repeat it later \
                     or on another frontend, or raise the limit";
        Self::new(limit, bytes_max, 0, None)
    }

    fn new(
        limit: &'static str,
        bytes_max: usize,
        bytes_free: usize,
        whole: Option<Arc<Self>>,
    ) -> Arc<Self> {
        Arc::new(Self {
            limit,
            used: AtomicUsize::new(0),
            bytes_max,
            available: AtomicUsize::new(usize::MAX),
            was_short: AtomicBool::new(false),
            bytes_free,
            whole,
        })
    }

    /// Sets the bytes that the machine has left for this account, which are a second limit.
    pub fn set_available(&self, bytes: usize) {
        self.available.store(bytes, Relaxed);
    }

    /// Returns whether that second limit has refused a charge since the last call.
    pub fn take_shortage(&self) -> bool {
        self.was_short.swap(false, Relaxed)
    }

    fn allowed(&self) -> usize {
        self.bytes_max.min(self.available.load(Relaxed))
    }

    /// Creates a part of this account. `limit` names the limit in error messages. The first
    /// `bytes_free` bytes of the part do not count in this account.
    pub fn part(
        self: &Arc<Self>,
        limit: &'static str,
        bytes_max: usize,
        bytes_free: usize,
    ) -> Arc<Self> {
        Self::new(limit, bytes_max, bytes_free, Some(Arc::clone(self)))
    }

    /// Returns a source of charges to this account, for layers that cannot import it.
    pub fn meters(self: &Arc<Self>) -> Arc<dyn Fn() -> Meter + Send + Sync> {
        let memory = Arc::clone(self);
        Arc::new(move || -> Meter {
            let mut held = Held::none(&memory);
            Box::new(move |bytes| held.resize(bytes))
        })
    }

    /// Charges memory before it is allocated.
    ///
    /// # Errors
    /// Returns 1041 if the part would exceed its limit, and 1037 if the frontend would. Nothing is
    /// charged then.
    pub fn take(&self, bytes: usize) -> Result<(), Failure> {
        let Some(failure) = self.add(bytes).map(Self::exceeded) else { return Ok(()) };
        self.give_back(bytes);
        Err(failure)
    }

    /// Charges memory that is in use already, even beyond the limit. Returns the account that is
    /// now over its limit, if any: this one or that of the frontend.
    pub(super) fn add(&self, bytes: usize) -> Option<&Self> {
        let before = self.used.fetch_add(bytes, Relaxed);
        let after = before.saturating_add(bytes);
        let counted = self.counted(after) - self.counted(before);
        let whole = self.whole.as_ref().filter(|_| counted > 0).and_then(|all| all.add(counted));
        if after > self.allowed() { Some(self) } else { whole }
    }

    /// Releases memory that was charged.
    pub fn give_back(&self, bytes: usize) {
        let less = |used: usize| Some(used.saturating_sub(bytes));
        let before = self.used.try_update(Relaxed, Relaxed, less).unwrap_or_default();
        let counted = self.counted(before) - self.counted(before.saturating_sub(bytes));
        if let Some(whole) = self.whole.as_ref().filter(|_| counted > 0) {
            whole.give_back(counted);
        }
    }

    /// Fails if this account is over its limit. Also fails if the frontend's account is over its
    /// limit and memory of this account counts in it.
    ///
    /// # Errors
    /// As [`take`](Self::take).
    pub fn check(&self) -> Result<(), Failure> {
        let used = self.used();
        if used > self.allowed() {
            return Err(self.exceeded());
        }
        match &self.whole {
            Some(whole) if self.counted(used) > 0 => whole.check(),
            _ => Ok(()),
        }
    }

    /// Returns the number of charged bytes.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Returns how many of `used` bytes count in the whole.
    fn counted(&self, used: usize) -> usize {
        used.saturating_sub(self.bytes_free)
    }

    fn exceeded(&self) -> Failure {
        let Self { limit, bytes_max, whole, .. } = self;
        let code = if whole.is_some() { errors::MEMORY_LIMIT } else { errors::OUT_OF_MEMORY };
        let allowed = self.allowed();
        let mut limit = *limit;
        if allowed < *bytes_max {
            self.was_short.store(true, Relaxed);
            limit = "memory that the machine or its cgroup has left for clients; repeat it later \
                     or on another frontend, or give the frontend more memory";
        }
        let message = format!("the statement needs more than the {allowed} bytes of {limit}");
        Failure::of(code, message)
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        self.give_back(self.used());
    }
}

/// Charged memory. Dropping it releases the memory.
#[derive(Debug)]
pub struct Held {
    memory: Arc<Memory>,
    bytes: usize,
}

impl Held {
    /// Creates a charge of 0 bytes.
    pub fn none(memory: &Arc<Memory>) -> Self {
        Self::existing(memory, 0)
    }

    /// Charges memory that is in use already, even beyond the limit.
    pub fn existing(memory: &Arc<Memory>, bytes: usize) -> Self {
        memory.add(bytes);
        Self { memory: Arc::clone(memory), bytes }
    }

    /// Changes the charge to `bytes`.
    ///
    /// # Errors
    /// As [`Memory::take`]. The charge then stays as it was.
    pub fn resize(&mut self, bytes: usize) -> Result<(), Failure> {
        if bytes > self.bytes {
            self.memory.take(bytes - self.bytes)?;
        } else {
            self.memory.give_back(self.bytes - bytes);
        }
        self.bytes = bytes;
        Ok(())
    }

    /// Charges `bytes` more.
    ///
    /// # Errors
    /// As [`Memory::take`].
    pub fn grow(&mut self, bytes: usize) -> Result<(), Failure> {
        self.resize(self.bytes.saturating_add(bytes))
    }

    /// Charges `bytes` more that are in use already, even beyond the limit.
    pub fn raise(&mut self, bytes: usize) {
        self.memory.add(bytes);
        self.bytes += bytes;
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.memory.give_back(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_part_is_refused_beyond_its_own_limit_and_beyond_that_of_the_frontend() {
        let all = Memory::of_frontend(150);
        let (one, other) = (all.part("one", 100, 0), all.part("other", 100, 0));
        assert_eq!(one.take(101).unwrap_err().code, errors::MEMORY_LIMIT.number);
        one.take(100).unwrap();
        assert_eq!(other.take(51).unwrap_err().code, errors::OUT_OF_MEMORY.number);
        assert_eq!((other.used(), all.used()), (0, 100));
        other.take(50).unwrap();
        one.give_back(60);
        assert_eq!((one.used(), other.used(), all.used()), (40, 50, 90));
    }

    #[test]
    fn small_parts_work_while_a_large_one_uses_up_the_frontend() {
        let all = Memory::of_frontend(100);
        let (large, small) = (all.part("large", 1000, 10), all.part("small", 1000, 10));
        large.take(110).unwrap();
        assert_eq!(all.used(), 100);
        large.add(1);
        assert_eq!(large.check().unwrap_err().code, errors::OUT_OF_MEMORY.number);
        small.take(10).unwrap();
        small.check().unwrap();
        assert!(small.take(1).is_err());
    }

    #[test]
    fn what_a_part_still_holds_at_its_end_is_released() {
        let all = Memory::of_frontend(100);
        let part = all.part("part", 100, 0);
        let mut held = Held::none(&part);
        held.resize(30).unwrap();
        held.grow(20).unwrap();
        assert!(held.grow(51).is_err());
        assert_eq!(all.used(), 50);
        held.resize(10).unwrap();
        drop(held);
        assert_eq!(all.used(), 0);
        part.take(70).unwrap();
        drop(part);
        assert_eq!(all.used(), 0);
    }
}

//! Brings times in rows back from the future, after the cluster's time was reset.

use quorate_guest::{Codec, ReadStore, clock};

use super::model::Stamp;

/// The rule by which times in the future are replaced.
#[derive(Debug, Clone, Copy)]
pub struct Redating {
    /// The present, in microseconds since 1970.
    pub now_us: u64,
    /// The time of the reset. It comes after all right times before it, and before all after it, so
    /// times stay in the order of their LSNs.
    pub reset_us: u64,
}

impl Redating {
    /// Returns the rule at `now_us`, unless the time was never reset.
    pub fn at(store: &dyn ReadStore, now_us: u64) -> Option<Self> {
        Some(Self { now_us, reset_us: clock::last_reset(store)?.to_us.min(now_us) })
    }

    /// Replaces a time in the future by 0, for one that protects more the earlier it is.
    pub fn forget(self, time_us: &mut u64) {
        if *time_us > self.now_us && *time_us != u64::MAX {
            *time_us = 0;
        }
    }

    /// Returns a stored value with its times mended, or `None` if it has none in the future.
    pub fn row<T: Dated + Codec + Clone + PartialEq>(self, stored: &[u8]) -> Option<Vec<u8>> {
        self.value(&T::unpack(stored).expect("stored values decode")).map(|new| new.pack())
    }

    /// Works as [`row`](Self::row), for a decoded value.
    pub fn value<T: Dated + Clone + PartialEq>(self, old: &T) -> Option<T> {
        let mut new = old.clone();
        new.redate(self);
        (new != *old).then_some(new)
    }
}

/// A value with times of the log.
pub trait Dated {
    /// Replaces the times that are in the future.
    fn redate(&mut self, to: Redating);
}

/// The time of a past event, in microseconds since 1970.
impl Dated for u64 {
    fn redate(&mut self, to: Redating) {
        if *self > to.now_us {
            *self = to.reset_us;
        }
    }
}

/// A time of a metadata document, in milliseconds since 1970.
impl Dated for i64 {
    fn redate(&mut self, to: Redating) {
        *self = (*self).min((to.now_us / 1000).cast_signed());
    }
}

impl<T: Dated> Dated for Option<T> {
    fn redate(&mut self, to: Redating) {
        self.iter_mut().for_each(|one| one.redate(to));
    }
}

impl<T: Dated> Dated for Vec<T> {
    fn redate(&mut self, to: Redating) {
        self.iter_mut().for_each(|one| one.redate(to));
    }
}

/// Implements [`Dated`] for structs by the fields that have times.
#[macro_export]
macro_rules! dated {
    ($($name:ty: $($($field:ident).+),+;)+) => {$(
        impl $crate::times::Dated for $name {
            fn redate(&mut self, to: $crate::times::Redating) {
                $($crate::times::Dated::redate(&mut self.$($field).+, to);)+
            }
        }
    )+};
}
pub use dated;

dated! {
    Stamp: time_us;
    super::changes::Change: at;
}

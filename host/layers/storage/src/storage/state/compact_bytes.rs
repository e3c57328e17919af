//! Bytes that lie in their owner if they are short.
//!
//! A large cache is not in the processor's own caches, so each pointer that a lookup follows costs
//! an access to memory. A row whose key and value lie in the table needs one access instead of
//! four.

use std::borrow::Borrow;
use std::hash::{Hash, Hasher};
use std::ops::Deref;

use bytes::Bytes;

/// The most bytes that fit into the room of [`Bytes`] and a tag.
const INLINE_BYTES_MAX: usize = 38;

#[derive(Clone)]
pub(super) enum CompactBytes {
    Inline { length: u8, bytes: [u8; INLINE_BYTES_MAX] },
    Shared(Bytes),
}

impl CompactBytes {
    pub fn copy_of(bytes: &[u8]) -> Self {
        Self::inline(bytes).unwrap_or_else(|| Self::Shared(Bytes::copy_from_slice(bytes)))
    }

    /// Copies short bytes, and shares long ones.
    pub fn of(bytes: &Bytes) -> Self {
        Self::inline(bytes).unwrap_or_else(|| Self::Shared(bytes.clone()))
    }

    pub fn to_bytes(&self) -> Bytes {
        match self {
            Self::Inline { .. } => Bytes::copy_from_slice(self),
            Self::Shared(bytes) => bytes.clone(),
        }
    }

    fn inline(short: &[u8]) -> Option<Self> {
        let mut bytes = [0; INLINE_BYTES_MAX];
        bytes.get_mut(..short.len())?.copy_from_slice(short);
        Some(Self::Inline { length: u8::try_from(short.len()).ok()?, bytes })
    }
}

impl Deref for CompactBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Self::Inline { length, bytes } => &bytes[..usize::from(*length)],
            Self::Shared(bytes) => bytes,
        }
    }
}

// A map finds its keys by slices, so equality and hash must be those of a slice.

impl Borrow<[u8]> for CompactBytes {
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl PartialEq for CompactBytes {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for CompactBytes {}

impl Hash for CompactBytes {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (**self).hash(hasher);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn bytes_of_each_length_come_back_whole_and_are_found_by_a_slice() {
        let all: Vec<_> = (0..100).map(|length| Bytes::from(vec![0; length])).collect();
        let set: HashSet<_> = all.iter().map(CompactBytes::of).collect();
        for bytes in &all {
            assert_eq!(set.get(&bytes[..]).map(CompactBytes::to_bytes).as_ref(), Some(bytes));
            assert_eq!(CompactBytes::copy_of(bytes).to_bytes(), bytes);
        }
    }
}

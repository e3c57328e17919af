//! The machine code of single functions, with which the compiler skips what it has compiled before.
//!
//! The compiler names a function by the SHA-256 of its instructions and of the compiler's settings.
//! So the functions of any module may be offered, and the result is the same as without them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes};
use parking_lot::Mutex;
use wasmtime::CacheStore;

/// The cache of one compilation.
#[derive(Debug, Default)]
pub(super) struct CompiledFunctions {
    /// The functions of earlier compilations.
    offered: BTreeMap<Bytes, Bytes>,
    /// The functions of the module that is being compiled.
    used: Mutex<BTreeMap<Bytes, Bytes>>,
}

impl CompiledFunctions {
    /// Offers the functions that [`pack`](Self::pack) returned after an earlier compilation.
    pub fn offer(&mut self, mut packed: Bytes) {
        let mut next = || {
            let length = usize::try_from(packed.try_get_u64_le().ok()?).ok()?;
            (length <= packed.len()).then(|| packed.split_to(length))
        };
        while let (Some(name), Some(code)) = (next(), next()) {
            self.offered.insert(name, code);
        }
    }

    /// Returns the functions of the module: names and machine code, each after its length.
    pub fn pack(&self) -> Vec<u8> {
        let mut packed = Vec::new();
        for part in self.used.lock().iter().flat_map(|(name, code)| [name, code]) {
            packed.put_u64_le(part.len() as u64);
            packed.put_slice(part);
        }
        packed
    }

    /// Returns how many different functions the module has.
    pub fn count(&self) -> usize {
        self.used.lock().len()
    }

    /// Returns how many of the module's functions had to be compiled.
    pub fn count_new(&self) -> usize {
        self.used.lock().keys().filter(|name| !self.offered.contains_key(*name)).count()
    }
}

impl CacheStore for CompiledFunctions {
    fn get(&self, name: &[u8]) -> Option<Cow<'_, [u8]>> {
        let (name, code) = self.offered.get_key_value(name)?;
        self.used.lock().insert(name.clone(), code.clone());
        Some(Cow::Borrowed(code))
    }

    fn insert(&self, name: &[u8], code: Vec<u8>) -> bool {
        self.used.lock().insert(Bytes::copy_from_slice(name), code.into_boxed_slice().into());
        true
    }
}

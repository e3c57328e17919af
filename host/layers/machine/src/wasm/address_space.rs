//! The address space that a runtime needs, and the limits that can deny it.

use std::collections::BTreeSet;

use rustix::process::{Resource, getrlimit};

use super::prices::PriceList;
use super::{Fault, RuntimeOptions, engine};
use crate::types::Levels;

/// The address space for all else: code, stacks, tables and the heap.
const OTHER_BYTES: u64 = 11 << 30;

impl RuntimeOptions {
    /// Returns the address space in bytes that a program with such a runtime needs, in whole GiB.
    pub fn address_space(self) -> u64 {
        let engines: BTreeSet<_> =
            Levels::KNOWN.each().map(|level| PriceList::of(level).engines_of).collect();
        let reserved = engine::address_space(self.read_slots.max(1), engines.len() as u64);
        (reserved + OTHER_BYTES).next_multiple_of(1 << 30)
    }

    /// Adds the likely cause to the fault of an engine that could not be created.
    pub(super) fn explain(self, Fault(fault): Fault) -> Fault {
        let advice = match getrlimit(Resource::As).current {
            Some(limit) => {
                format!("but it is limited to {} GiB; raise ulimit -v or LimitAS", limit >> 30)
            }
            // Kernels for small boards often have addresses of 39 bits, which reach 512 GiB.
            None if cfg!(target_arch = "aarch64") => {
                "so check ulimit -d, ulimit -u and vm.overcommit_memory, and that the kernel's \
                 CONFIG_ARM64_VA_BITS is at least 42"
                    .to_owned()
            }
            None => "so check ulimit -d, ulimit -u and vm.overcommit_memory".to_owned(),
        };
        let needed = self.address_space() >> 30;
        Fault(format!(
            "{fault}. Modules need {needed} GiB of address space, not of memory, {advice}"
        ))
    }
}

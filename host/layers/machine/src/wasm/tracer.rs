//! Records what a module did while it ran: every imported function that it called, in order, with
//! arguments, result and fuel.
//!
//! Tools that explain an entry use this. A frontend normally applies without a tracer, which costs
//! one check per import. A tracer is only written to, so it cannot influence an outcome.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

/// The maximum number of bytes that are recorded of a key or value. Of a longer one, its beginning
/// and its full length are recorded.
pub const SHOWN_BYTES_MAX: usize = 1 << 10;

/// The maximum number of imports that are recorded per call. Further imports are only counted.
pub const SHOWN_IMPORTS_MAX: usize = 10_000;

/// The maximum number of pairs that are recorded per page. Further pairs are only counted.
pub const SHOWN_PAIRS_MAX: usize = 64;

/// A value that passed between host and module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Datum {
    /// Bytes, of which only the beginning is recorded.
    Bytes {
        /// The first bytes, at most [`SHOWN_BYTES_MAX`].
        head: Bytes,
        /// The full length.
        length: usize,
    },
    /// A number.
    Number(u64),
    /// A boolean.
    Flag(bool),
    /// An optional value that is absent.
    Absent,
}

impl Datum {
    /// Records bytes, up to [`SHOWN_BYTES_MAX`].
    pub fn bytes(bytes: &[u8]) -> Self {
        let head = Bytes::copy_from_slice(&bytes[..bytes.len().min(SHOWN_BYTES_MAX)]);
        Self::Bytes { head, length: bytes.len() }
    }

    /// Records optional bytes.
    pub fn optional(bytes: Option<&[u8]>) -> Self {
        bytes.map_or(Self::Absent, Self::bytes)
    }
}

/// Named values, in the order of the interface.
pub type Data = Vec<(&'static str, Datum)>;

/// A call of an imported function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TracedImport {
    /// The name of the function in the interface.
    pub name: &'static str,
    /// The arguments that the module passed.
    pub asked: Data,
    /// The result that the host returned, or `None` if the import ended the module's call.
    pub given: Option<Data>,
    /// The fuel that the module had used before the import.
    pub fuel_at: u64,
    /// The fuel that the import used.
    pub fuel: u64,
}

/// A call of a module's export.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TracedCall {
    /// The name of the export in the interface.
    pub export: &'static str,
    /// The maximum fuel that the call could use. The engine takes fuel for each instruction, and
    /// ends a call that has none left.
    pub granted: u64,
    /// The fuel that the call used.
    pub used: u64,
    /// The imports that the module called.
    pub imports: Vec<TracedImport>,
    /// The number of imports that were not recorded.
    pub imports_omitted: u64,
    /// The reason why the host ended the call, as text of this frontend. `None` if the call
    /// returned.
    pub ended: Option<String>,
}

/// Records calls of a module. Clones share one list.
#[derive(Debug, Clone, Default)]
pub struct Tracer {
    runs: Arc<Mutex<Vec<TracedCall>>>,
    /// True if only calls are recorded, not their imports. Recording imports would distort
    /// measurements.
    blind: bool,
}

impl Tracer {
    /// Creates a tracer that records only calls, not their imports.
    pub fn of_calls() -> Self {
        Self { blind: true, ..Self::default() }
    }

    pub(in crate::wasm) fn traces_imports(&self) -> bool {
        !self.blind
    }

    /// Returns all calls recorded so far and clears the list.
    pub fn take(&self) -> Vec<TracedCall> {
        std::mem::take(&mut self.runs.lock())
    }

    pub(in crate::wasm) fn begin(&self, export: &'static str, granted: u64) {
        self.runs.lock().push(TracedCall { export, granted, ..TracedCall::default() });
    }

    pub(in crate::wasm) fn end(&self, left: u64, why: Option<String>) {
        if let Some(ran) = self.runs.lock().last_mut() {
            ran.used = ran.granted.saturating_sub(left);
            ran.ended = why;
        }
    }

    pub(in crate::wasm) fn asked(&self, name: &'static str, left: u64, asked: Data) {
        let mut runs = self.runs.lock();
        let Some(ran) = runs.last_mut() else { return };
        if ran.imports.len() >= SHOWN_IMPORTS_MAX {
            ran.imports_omitted += 1;
            return;
        }
        let fuel_at = ran.granted.saturating_sub(left);
        ran.imports.push(TracedImport { name, asked, given: None, fuel_at, fuel: 0 });
    }

    pub(in crate::wasm) fn given(&self, left: u64, given: Data) {
        let mut runs = self.runs.lock();
        let Some(ran) = runs.last_mut().filter(|ran| ran.imports_omitted == 0) else { return };
        let used = ran.granted.saturating_sub(left);
        if let Some(import) = ran.imports.last_mut() {
            import.fuel = used.saturating_sub(import.fuel_at);
            import.given = Some(given);
        }
    }
}

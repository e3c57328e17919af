//! The state from which a shadow run starts.

use std::path::Path;
use std::sync::Arc;

use crate::maintenance::MaintenanceError;
use crate::maintenance::replay::sandbox::check_base;
use crate::maintenance::shadow::run::Replay;
use crate::maintenance::shadow::{Bounds, Parts, ShadowError};
use crate::state_machine::{Active, Applier, Machine, MachineView};
use crate::storage::snapshots::{StoredSnapshot, create_state};
use crate::storage::{RocksState, RocksStateOptions, StateStore};
use crate::types::Lsn;
use crate::wasm::Runtime;

/// Options for reading a copy.
pub(in crate::maintenance::shadow) const OPTIONS: RocksStateOptions =
    RocksStateOptions::with_block_cache(16 << 20);

/// A copy of an earlier state of this frontend, with a state machine that applies entries to it.
pub struct Base {
    /// The origin of the copy, such as `the snapshot at LSN 7`, for the report.
    pub name: String,
    pub state: Arc<RocksState>,
    pub machine: Machine,
    pub applier: Applier,
    /// The first LSN whose commands run on this copy, to compare their outcomes with the original
    /// ones. It is one above the last LSN that this frontend has applied if there is nothing to
    /// compare.
    pub first: u64,
    /// A notice for the report if a migration prevents the comparison.
    pub remark: Option<String>,
}

impl Base {
    /// Copies the newest snapshot to `place`, or begins with the empty state if there is no
    /// snapshot and no entry was purged from the log. Then applies the entries before the first one
    /// to compare. Returns the present state if the entries to compare cannot be reached.
    pub fn restore_base(
        parts: &Parts,
        view: &MachineView,
        active: &Active,
        (place, runtime): (&Path, &Runtime),
        (entries, bounds): (u64, &Bounds),
        replay: &mut Replay<'_>,
    ) -> Result<Self, ShadowError> {
        let next = view.lsn().0 + 1;
        let wanted = next.saturating_sub(entries).max(active.since.0 + 1);
        if wanted >= next {
            return Self::present(parts, place, runtime, None);
        }
        let purged = parts.log.positions().purged.map_or(0, |purged| purged.index + 1);
        let usable = |snapshot: &Arc<dyn StoredSnapshot>| {
            let last = snapshot.manifest().last.index;
            last + 1 >= purged && last < next && snapshot.folder().is_some()
        };
        let newest = parts.snapshots.newest().filter(usable);
        let manifest = newest.as_ref().map(|snapshot| snapshot.manifest().clone());
        let (name, begin) = match newest {
            Some(snapshot) => {
                create_state(&*snapshot, place)?;
                let last = snapshot.manifest().last.index;
                (format!("the snapshot at LSN {last}"), last + 1)
            }
            None if purged == 0 => ("the beginning of the log".to_owned(), 0),
            None => return Self::present(parts, place, runtime, None),
        };
        let (state, machine, mut applier) = open(place, runtime)?;
        if let Some(manifest) = &manifest {
            check_base(&*state.view(), manifest.last, manifest.digest)?;
            replay.compare_digest(&machine.view(), machine.lsn())?;
        }
        let first = wanted.max(begin);
        replay.each_run(begin..first, |replay, run| {
            bounds.check()?;
            applier.apply(run, &|_| Ok(())).map_err(MaintenanceError::Apply)?;
            replay.compare_digests(&machine, run)
        })?;

        let migrates = |view: &MachineView| view.place(active.place()).migration.is_some();
        if migrates(&machine.view()) && !migrates(view) && first < next {
            drop((applier, machine, state));
            let remark = "no commands were replayed, because a migration was in progress in the \
                          entries that the log still has";
            let other = place.with_extension("present");
            return Self::present(parts, &other, runtime, Some(remark.to_owned()));
        }
        Ok(Self { name, state, machine, applier, first, remark: None })
    }

    /// Copies the present state, after which there is nothing to replay.
    pub fn present(
        parts: &Parts,
        place: &Path,
        runtime: &Runtime,
        remark: Option<String>,
    ) -> Result<Self, ShadowError> {
        parts.machine.checkpoint(place)?;
        let (state, machine, applier) = open(place, runtime)?;
        let lsn = machine.lsn();
        let (name, first) = (format!("the state at LSN {lsn}"), lsn.0 + 1);
        Ok(Self { name, state, machine, applier, first, remark })
    }

    /// Returns the last applied LSN.
    pub fn lsn(&self) -> Lsn {
        self.machine.lsn()
    }
}

fn open(
    place: &Path,
    runtime: &Runtime,
) -> Result<(Arc<RocksState>, Machine, Applier), ShadowError> {
    let state = Arc::new(RocksState::open(place, OPTIONS)?);
    let opened = Machine::open(Arc::clone(&state) as _, runtime.clone());
    let (machine, applier) = opened.map_err(MaintenanceError::from)?;
    Ok((state, machine, applier))
}

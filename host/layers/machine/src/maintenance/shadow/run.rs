//! A shadow run, from its base to its report.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use quorate_wire::layout::UNCHANGED_TAGS;
use quorate_wire::migration::SchemaWay;
use quorate_wire::{Description, Severity};

use crate::maintenance::MaintenanceError;
use crate::maintenance::shadow::base::{Base, OPTIONS};
use crate::maintenance::shadow::gauge::Gauge;
use crate::maintenance::shadow::judge::OutcomeChecks;
use crate::maintenance::shadow::report::{RemarkLevel, Report};
use crate::maintenance::shadow::{Bounds, Parts, ShadowError, ShadowOptions};
use crate::state_machine::{
    Active, DIGESTS_KEPT, Machine, MachineView, Noticed, Shadow, ShadowEnd, ShouldContinue,
    WriteWatch,
};
use crate::storage::log::READ_BYTES_MAX;
use crate::storage::{Log, RocksState, StateStore};
use crate::types::{Caller, Cancel, Entry, Lsn, ModuleDigest, StateDigest, ViewError};
use crate::wasm::{EntryRun, Module, Overlay, ReadCall, Runtime, RuntimeOptions, Tracer};

/// Number of entries that are applied in one call. Their replies and the tested module's writes
/// stay in memory together, beside the work of a running frontend.
const RUN_ENTRIES: usize = 1;
/// Number of findings of one `check` that are reported in detail.
const FINDINGS_MAX: u64 = 200;

/// A reader of the log that compares the digests of a copy with those that the frontend stored.
pub struct Replay<'a> {
    log: &'a Log,
    recorded: BTreeMap<Lsn, StateDigest>,
    compared: u64,
    /// LSN, stored digest and replayed digest of the first difference.
    difference: Option<(Lsn, StateDigest, StateDigest)>,
}

impl<'a> Replay<'a> {
    fn new(log: &'a Log, view: &MachineView) -> Result<Self, ViewError> {
        let last = view.lsn().0;
        let mut recorded = BTreeMap::new();
        for lsn in (last + 1).saturating_sub(DIGESTS_KEPT.into())..=last {
            if let Some(digest) = view.digest_at(Lsn(lsn))? {
                recorded.insert(Lsn(lsn), digest);
            }
        }
        Ok(Self { log, recorded, compared: 0, difference: None })
    }

    /// Passes the entries of a range to `each`, in short runs.
    pub fn each_run(
        &mut self,
        range: Range<u64>,
        mut each: impl FnMut(&mut Self, &[Entry]) -> Result<(), ShadowError>,
    ) -> Result<(), ShadowError> {
        let mut next = range.start;
        while next < range.end {
            let portion =
                self.log.read(next..range.end, READ_BYTES_MAX).map_err(MaintenanceError::from)?;
            if portion.first().is_none_or(|first| first.log_id.index != next) {
                return Err(ShadowError::Purged(next));
            }
            next += portion.len() as u64;
            for run in portion.chunks(RUN_ENTRIES) {
                each(self, run)?;
            }
        }
        Ok(())
    }

    /// Compares the digests of the copy after each entry of `run` with those that the frontend
    /// stored.
    pub fn compare_digests(&mut self, copy: &Machine, run: &[Entry]) -> Result<(), ShadowError> {
        let view = copy.view();
        for entry in run {
            self.compare_digest(&view, Lsn(entry.log_id.index))?;
        }
        Ok(())
    }

    /// Compares the digest at one LSN, if both the copy and the frontend still have it. A digest
    /// covers all earlier entries, so only the first difference counts.
    pub fn compare_digest(&mut self, copy: &MachineView, lsn: Lsn) -> Result<(), ShadowError> {
        let (Some(recorded), None) = (self.recorded.get(&lsn), self.difference) else {
            return Ok(());
        };
        let Some(replayed) = copy.digest_at(lsn)? else { return Ok(()) };
        self.compared += 1;
        if *recorded != replayed {
            self.difference = Some((lsn, *recorded, replayed));
        }
        Ok(())
    }

    fn tell(&self, entries: u64, report: &mut Report) {
        match self.difference {
            Some((lsn, recorded, replayed)) => report.error(
                "digests",
                format!(
                    "digest mismatch: at LSN {lsn} this frontend has {recorded}, but replaying the \
                     log gives {replayed}; run `quorate verify` for details"
                ),
            ),
            None if self.compared > 0 => {
                report.info("digests", format!("{} digests compared, all equal", self.compared));
            }
            None if entries > 0 => {
                report.notice("digests", "no digests are stored any more for the replayed entries");
            }
            None => {}
        }
    }
}

/// Tests a module and returns the report.
pub fn run(parts: &Parts, options: ShadowOptions, bounds: Bounds) -> Result<Report, ShadowError> {
    let view = parts.machine.view();
    view.log_id().ok_or(ShadowError::Nothing)?;
    let file = view.module_bytes(options.module)?;
    let name = view.description(options.module).map(|tried| tried.name.clone());
    let beside = name.filter(|_| options.beside);
    // Views are released early: they keep old versions of rows in the frontend's storage.
    drop(view);
    let runtime = Runtime::new(RuntimeOptions { read_slots: 1 })?
        .with_artefact_directory(&parts.modules)
        .with_limits_of(parts.machine.runtime());
    let mut attempt = Attempt { parts, runtime, file, beside, bounds, report: Report::default() };
    let may_compare = attempt.try_present()?;
    if options.entries > 0 {
        attempt.try_log(options.entries, may_compare)?;
    } else {
        attempt.report.info("replay", "none: the limit is 0");
    }
    Ok(attempt.report)
}

/// A test of one module against the active one.
struct Attempt<'a> {
    parts: &'a Parts,
    runtime: Runtime,
    /// The file of the tested module.
    file: Vec<u8>,
    /// Its name, if it is tested beside the default module.
    beside: Option<String>,
    bounds: Bounds,
    report: Report,
}

impl Attempt<'_> {
    /// Activates the module on a copy of the present state, and checks the result. Returns whether
    /// the module can go on to run the commands of the active one.
    fn try_present(&mut self) -> Result<bool, ShadowError> {
        let place = self.parts.folder.join("present");
        let Base { state, machine, applier, .. } =
            Base::present(self.parts, &place, &self.runtime, None)?;
        // The view keeps the rows from before the migration.
        let before = machine.view();
        let active = self.active(&before);
        drop((applier, machine));
        let mut shadow = Shadow::open(
            state,
            self.runtime.clone(),
            &self.file,
            self.beside.is_some(),
            active.clone(),
        )?;
        let tried = shadow.module().description().clone();
        let is_same = match &active {
            Some(active) => self.compare(active, &shadow)?,
            None => false,
        };
        let activates = self.activate(&mut shadow, &tried)?;
        let is_sound = activates && self.check_tried("check after", &shadow)?;
        // Tells whether the rows had their faults before. A large state takes long to check.
        if is_sound && active.is_some() {
            self.report.info("check before", "not needed: the check after has no findings");
        } else if let Some(active) = active {
            let cancel = Cancel::default();
            let call = before.read_call_of(&active, Caller::HOST, self.bounds.deadline, &cancel);
            self.check("check before", &active.module, call, Bytes::new())?;
        }
        drop((before, shadow));
        // The migrated rows need as much space as the state. What is left goes with the run.
        let _ = std::fs::remove_dir_all(place);
        Ok(activates && is_same)
    }

    /// Returns the module that is active in the place of the tested one.
    fn active(&self, view: &MachineView) -> Option<Active> {
        view.place(self.beside.as_deref()).active.clone()
    }

    /// Reports what clients would notice. Returns whether both are versions of one module.
    fn compare(&mut self, active: &Active, shadow: &Shadow) -> Result<bool, ShadowError> {
        let (present, tried) = (active.module.description(), shadow.module().description());
        if present.name != tried.name {
            let names = format!("'{}' is not '{}'", tried.name, present.name);
            let finding = format!(
                "{names}: no commands were compared, because those in the log are for the active \
                 module"
            );
            self.report.notice("commands", finding);
            return Ok(false);
        }
        for Noticed { breaks, subject, text } in shadow.noticed()? {
            let weight = if breaks { RemarkLevel::Error } else { RemarkLevel::Notice };
            self.report.add(weight, subject, text);
        }
        Ok(true)
    }

    /// Replays the newest entries with the active module, and with the tested one if `may_compare`.
    fn try_log(&mut self, entries: u64, may_compare: bool) -> Result<(), ShadowError> {
        let parts = self.parts;
        let view = parts.machine.view();
        let Some(active) = self.active(&view) else { return Ok(()) };
        let newest = parts.snapshots.newest().map_or(0, |newest| newest.manifest().last.index);
        let _pin = parts.log.pin(Lsn(newest));
        let (last, mut replay) = (view.lsn(), Replay::new(&parts.log, &view)?);
        let place = parts.folder.join("active");
        let (copy, how) = ((place.as_path(), &self.runtime), (entries, &self.bounds));
        let mut base = Base::restore_base(parts, &view, &active, copy, how, &mut replay)?;
        drop(view);
        let has_commands = may_compare && base.first <= last.0;
        let mut shadow = if has_commands { self.follow(&base)? } else { None };
        self.replay(&mut base, shadow.as_mut(), (active.digest, last), &mut replay)?;
        shadow.map_or(Ok(()), |shadow| self.check_tried("check after replay", &shadow).map(drop))
    }

    /// Activates the module on a copy of `base`. Returns `None` if it is refused there.
    fn follow(&mut self, base: &Base) -> Result<Option<Shadow>, ShadowError> {
        let place = self.parts.folder.join("tried");
        base.state.checkpoint(&place)?;
        let state = Arc::new(RocksState::open(&place, OPTIONS)?);
        let active = self.active(&base.machine.view());
        let mut shadow =
            Shadow::open(state, self.runtime.clone(), &self.file, self.beside.is_some(), active)?;
        let (place, declared) = (self.beside.as_deref(), shadow.module().description().limits);
        shadow.present_limits = Some(self.parts.machine.view().limits_at(place, declared));
        match shadow.activate(&self.goes_on()) {
            Ok(_) => Ok(Some(shadow)),
            Err(ShadowEnd::Refused(message)) => {
                let finding = format!(
                    "no commands were compared, because the module is refused on the earlier state \
                     at LSN {}: {message}. Replay fewer entries, or none with the limit 0",
                    base.lsn()
                );
                self.report.error("commands", finding);
                Ok(None)
            }
            Err(end) => Err(self.ended(end)),
        }
    }

    /// Activates the module and migrates the state. Returns whether that succeeded.
    fn activate(&mut self, shadow: &mut Shadow, tried: &Description) -> Result<bool, ShadowError> {
        let goes_on = self.goes_on();
        let began = Instant::now();
        let migrated = match shadow.activate(&goes_on) {
            Ok(None) => {
                let schema = tried.schema;
                self.report.info("migration", format!("none: the state has schema {schema}"));
                return Ok(true);
            }
            Ok(Some(migrated)) => migrated,
            Err(ShadowEnd::Refused(message)) => {
                self.report.error("migration", message);
                return Ok(false);
            }
            Err(end) => return Err(self.ended(end)),
        };
        let ms = began.elapsed().as_secs_f64() * 1e3;
        let (from, to, written) = (migrated.from, migrated.to, migrated.written);
        let how = if migrated.is_stepped { "step by step" } else { "as a whole" };
        self.report.info(
            "migration",
            format!(
                "{how} from schema {from} to {to}: {} steps in {ms:.1} ms, {} fuel, {} keys and {} \
                 bytes written",
                migrated.steps, migrated.fuel, written.keys, written.bytes
            ),
        );
        // A conversion reads the old layout, so it cannot run twice. No activation asks for that.
        let layout = shadow.module().api().and_then(|api| api.layout.as_ref());
        if layout.is_some_and(|it| !it.conversions_on(SchemaWay { from, to }).is_empty()) {
            return Ok(true);
        }
        let weight = if migrated.is_stepped { RemarkLevel::Error } else { RemarkLevel::Notice };
        match shadow.migrate_again(&migrated, &goes_on) {
            Ok(written) if written.keys == 0 => {
                self.report.info("idempotency", "a second migration writes nothing");
            }
            Ok(written) if written.changed == 0 => self.report.info(
                "idempotency",
                format!("a second migration writes {} keys without a change", written.keys),
            ),
            Ok(written) => self.report.add(
                weight,
                "idempotency",
                format!("a second migration changes {} keys", written.changed),
            ),
            Err(ShadowEnd::Refused(message)) => self.report.add(
                weight,
                "idempotency",
                format!("a second migration fails: {message}"),
            ),
            Err(end) => return Err(self.ended(end)),
        }
        Ok(true)
    }

    /// Replays entries with the active module, and also with the tested one if it is given.
    fn replay(
        &mut self,
        base: &mut Base,
        mut shadow: Option<&mut Shadow>,
        (active, last): (ModuleDigest, Lsn),
        replay: &mut Replay<'_>,
    ) -> Result<(), ShadowError> {
        let first = base.first;
        let (mut old, mut new, mut entries) = (Gauge::of(active), Gauge::new(), 0);
        let mut judgement = OutcomeChecks::default();
        let name = shadow.as_ref().map(|shadow| shadow.module().description().name.as_str());
        let active_writes = name.map(|name| WriteWatch::begin(&base.machine, name));
        replay.each_run(first..last.0 + 1, |replay, run| {
            self.bounds.check()?;
            let replies =
                base.applier.apply_observed(run, &mut old).map_err(MaintenanceError::Apply)?;
            replay.compare_digests(&base.machine, run)?;
            entries += run.len() as u64;
            if let (Some(shadow), Some(active_writes)) = (&mut shadow, &active_writes) {
                let tried = shadow.apply(run, &replies, &mut new).map_err(|end| self.ended(end))?;
                judgement.add(&tried, &new.take_ended());
                shadow.compare_writes(active_writes)?;
            }
            Ok(())
        })?;
        let name = &base.name;
        let upto = base.lsn();
        let told = match entries {
            0 => format!("from {name}: the log has no later entries to replay"),
            _ => format!(
                "from {name}: {entries} entries, LSN {first} to {upto}, with {} commands",
                old.count()
            ),
        };
        self.report.info("replay", told);
        if let Some(remark) = &base.remark {
            self.report.notice("replay", remark.clone());
        }
        replay.tell(entries, &mut self.report);
        if shadow.is_some() && old.count() > 0 {
            judgement.tell(&mut self.report);
            costs(&old, &new, &mut self.report);
        }
        Ok(())
    }

    /// Runs `check` of the tested module on its copy.
    fn check_tried(&mut self, subject: &str, shadow: &Shadow) -> Result<bool, ShadowError> {
        let names = Vec::from_iter(shadow.unchanged_tables().iter().map(|it| it.name.as_str()));
        if !names.is_empty() {
            let names = names.join(", ");
            self.report.info("indexes", format!("unchanged, so the {subject} may skip: {names}"));
        }

        let call = shadow.read_call(self.bounds.deadline);
        self.check(subject, shadow.module(), call, shadow.unchanged_tags())
    }

    /// Runs `check` of a module, with the fuel limit of an activation. The time limit of the run
    /// also ends a check whose pages never end. Returns whether it has found nothing.
    fn check(
        &mut self,
        subject: &str,
        module: &Arc<Module>,
        call: ReadCall,
        unchanged_tags: Bytes,
    ) -> Result<bool, ShadowError> {
        let ReadCall { view, prefix, context, .. } = call;
        let (tracer, mut overlay) = (Tracer::of_calls(), Overlay::new(view));
        if !unchanged_tags.is_empty() {
            overlay.put([&prefix[..], UNCHANGED_TAGS].concat().into(), unchanged_tags);
        }

        let run = EntryRun::new(module, module.description().limits, prefix);
        let mut run = run.traced_by(Some(tracer.clone()));
        let (mut found, mut cursor) = (0, None::<Vec<u8>>);
        let mut worst_omitted = RemarkLevel::Notice;
        loop {
            self.bounds.check()?;
            let page = run.check(&mut overlay, context.clone(), cursor.as_deref())?;
            let calls = tracer.take();
            let (findings, next) = match page {
                Ok(page) => page,
                Err(outcome) => {
                    let why = calls.into_iter().next_back().and_then(|call| call.ended);
                    let why = why.map_or_else(String::new, |why| format!("{why}; "));
                    self.report.error(subject, format!("{why}the check fails: {outcome}"));
                    return Ok(false);
                }
            };
            for finding in findings {
                found += 1;
                let weight = match finding.severity {
                    Severity::Notice => RemarkLevel::Notice,
                    Severity::Error => RemarkLevel::Error,
                };
                if found > FINDINGS_MAX {
                    worst_omitted = worst_omitted.max(weight);
                    continue;
                }
                let key = finding.key.escape_ascii();
                self.report.add(weight, subject, format!("key '{key}': {}", finding.note));
            }
            cursor = next;
            if cursor.is_none() {
                break;
            }
        }
        match found {
            0 => self.report.info(subject, "no findings"),
            found if found > FINDINGS_MAX => {
                let more = found - FINDINGS_MAX;
                self.report.add(worst_omitted, subject, format!("{more} more findings"));
            }
            _ => {}
        }
        Ok(found == 0)
    }

    fn goes_on(&self) -> ShouldContinue {
        let bounds = self.bounds.clone();
        Arc::new(move || bounds.goes_on())
    }

    /// Converts an error. If the run has reached its limits, they are the cause.
    fn ended(&self, end: ShadowEnd) -> ShadowError {
        self.bounds.check().err().unwrap_or_else(|| end.into())
    }
}

/// Reports fuel and time of commands with both modules.
fn costs(old: &Gauge, new: &Gauge, report: &mut Report) {
    let [(old_fuel, old_us), (old_fuel_99, old_us_99)] = [50.0, 99.0].map(|at| old.at(at));
    let [(fuel, us), (fuel_99, us_99)] = [50.0, 99.0].map(|at| new.at(at));
    report.info(
        "fuel",
        format!("p50 {fuel}, p99 {fuel_99} per command; active module: {old_fuel}, {old_fuel_99}"),
    );
    report.info(
        "time",
        format!(
            "p50 {us:.1} us, p99 {us_99:.1} us per command; active module: {old_us:.1} us, \
             {old_us_99:.1} us"
        ),
    );
}

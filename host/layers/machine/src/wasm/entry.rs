//! Runs the commands of one log entry.
//!
//! Each entry gets a new instance, which is dropped at its end. Frontends, and a frontend after a
//! restart, may apply entries in differently sized runs, so memory of a module must not carry over
//! to the next entry. Within an entry it may, because all frontends run the same commands in the
//! same order. After a trap, the rest of the entry gets another new instance, because a trapped
//! instance cannot be used again.
//!
//! A new instance has seen no input, so it can be made before the entry is there.

use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::api::call_of_command;
use quorate_wire::layout::QUEUED_JOBS;
use quorate_wire::{Codec, Failure, Finding, Limits, Reply};

use super::abi::CheckPage;
use super::call::{Call, Effects, EntryContext, Mode};
use super::call_error::{CallError, Fault, ImportError};
use super::exports::Exports;
use super::fuel::{self, Fuel};
use super::module::{Code, Module};
use super::module_log::Origin;
use super::native;
use super::overlay::Overlay;
use super::program::{Answer, RunningInstance};
use super::read::Page;
use super::tracer::Tracer;
use crate::types::{Outcome, Rejection};

// These limits change *outcomes*, like the limits in `imports`: see `engine`.

/// The maximum length of a command's reply, in bytes. The state keeps the reply until the client
/// has it.
pub const REPLY_BYTES_MAX: usize = 1 << 20;
/// The maximum length of the cursor with which a step of a migration tells the next one where to
/// begin, in bytes.
const CURSOR_BYTES_MAX: usize = 64 << 10;
/// The maximum number of bytes that the commands of one entry may write together. The writes are
/// held in memory until the entry is done.
const ENTRY_WRITTEN_BYTES_MAX: u64 = 256 << 20;
/// The maximum number of bytes of all replies and events that the commands of one entry may return
/// together. They are held in memory until the entry is done.
const ENTRY_ANSWERED_BYTES_MAX: usize = 64 << 20;
/// The number of bytes that an event counts in addition to its content, for its place in memory.
const EVENT_BYTES: usize = 128;

/// Runs the commands of one entry in order.
pub struct EntryRun {
    module: Arc<Module>,
    limits: Limits,
    prefix: Bytes,
    live: Option<RunningInstance>,
    written_bytes: u64,
    /// The fuel for all further calls together.
    fuel_left: u64,
    /// True if a large command gets more fuel than `limits` has.
    has_fuel_by_size: bool,
    answered_bytes: usize,
    /// True if the last call was rejected for a limit that all calls of the entry share.
    lacked_room: bool,
    tracer: Option<Tracer>,
    /// The reason for the last rejection.
    trap: Option<String>,
    is_trial: bool,
}

impl EntryRun {
    /// Begins an entry. `limits` are those in the description of the module. All keys of the module
    /// live under `prefix`, which the module never sees.
    pub fn new(module: &Arc<Module>, limits: Limits, prefix: Bytes) -> Self {
        let module = Arc::clone(module);
        Self {
            module,
            limits,
            prefix,
            live: None,
            written_bytes: 0,
            fuel_left: u64::MAX,
            has_fuel_by_size: false,
            answered_bytes: 0,
            lacked_room: false,
            tracer: None,
            trap: None,
            is_trial: false,
        }
    }

    /// Limits the fuel of all calls together. Each call still has its own limit.
    #[must_use]
    pub fn with_fuel(mut self, fuel: u64) -> Self {
        self.fuel_left = fuel;
        self
    }

    /// Keeps the calls out of the module's log, because they belong to no entry.
    pub(crate) fn on_trial(self) -> Self {
        Self { is_trial: true, ..self }
    }

    /// Returns the fuel that all further calls have together.
    pub fn fuel_left(&self) -> u64 {
        self.fuel_left
    }

    /// Returns whether the calls have used up the fuel that they had together.
    pub fn is_out_of_fuel(&self) -> bool {
        self.fuel_left == 0
    }

    /// Gives each further command fuel in proportion to its size, if that exceeds its limit.
    pub(crate) fn grant_fuel_by_size(&mut self) {
        self.has_fuel_by_size = true;
    }

    /// Returns the limit on the fuel of one call. Only a command has bytes.
    pub(crate) fn call_fuel(&self, command_bytes: usize) -> u64 {
        if !self.has_fuel_by_size {
            return self.limits.fuel;
        }
        let requested = self.module.description().limits.fuel;
        quorate_wire::fuel::of_command(self.limits.fuel, requested, command_bytes)
    }

    /// Returns whether this much fuel is left, and the calls so far have written and answered less
    /// than `bytes_max`.
    pub(crate) fn has_room(&self, fuel: u64, bytes_max: u64) -> bool {
        self.fuel_left >= fuel && self.written_bytes + (self.answered_bytes as u64) < bytes_max
    }

    /// Returns whether the last call was rejected because earlier calls had filled the entry. The
    /// limits of one call are lower, so no call fills an entry alone.
    pub(crate) fn lacked_room(&self) -> bool {
        self.lacked_room
    }

    /// Returns the size of the replies and events so far, in bytes.
    pub(crate) fn answered_bytes(&self) -> usize {
        self.answered_bytes
    }

    /// Counts further bytes that are held until the entry is done.
    pub(crate) fn count_answered(&mut self, bytes: usize) {
        self.answered_bytes += bytes;
    }

    /// Returns whether the entry has no room for further replies and events.
    pub(crate) fn has_answered_enough(&self) -> bool {
        self.answered_bytes >= ENTRY_ANSWERED_BYTES_MAX
    }

    /// Makes the instance for the first command now. If that fails, the command tries it again and
    /// reports the reason.
    #[must_use]
    pub fn started(mut self) -> Self {
        if let Code::Component(_) = &self.module.code {
            self.live = self.start().ok();
        }
        self
    }

    /// Takes over the instance of an earlier run of the same entry, module and limits.
    pub(crate) fn inherit_instance(&mut self, earlier: Self) {
        self.live = earlier.live;
    }

    /// Frees the instance. The next command gets a new one; the limits of the entry go on.
    pub fn drop_instance(&mut self) {
        self.live = None;
    }

    /// Returns the module whose commands this runs.
    pub(crate) fn module(&self) -> &Module {
        &self.module
    }

    /// Returns whether this runs the commands of `module`.
    pub fn is_of(&self, module: &Arc<Module>) -> bool {
        Arc::ptr_eq(&self.module, module)
    }

    /// Records the calls of the module in `tracer`. This does not change what the module does.
    #[must_use]
    pub fn traced_by(mut self, tracer: Option<Tracer>) -> Self {
        self.tracer = tracer;
        self
    }

    /// Returns the reason why the last rejected call was ended. It is a text of this frontend, and
    /// must not become part of an outcome or a row. For an exceeded limit it only names the limit.
    pub fn take_trap(&mut self) -> Option<String> {
        self.trap.take()
    }

    /// Runs one command. If the outcome is [`Outcome::Applied`], `overlay` holds its writes.
    /// Otherwise the command leaves no writes and no other effects.
    ///
    /// # Errors
    /// Fails if this frontend could not run the command. Then there is no outcome, and `overlay`
    /// holds no writes of the command.
    pub fn apply(
        &mut self,
        overlay: &mut Overlay,
        context: EntryContext,
        command: &[u8],
    ) -> Result<(Outcome, Effects), Fault> {
        crate::logging::cost("command");
        let ended = match &self.module.code {
            Code::Native(module) => native::run(overlay, &self.prefix, &context, |store| {
                module.apply(store, &context, command).map(|reply| reply.pack())
            })?,
            Code::Component(_) | Code::Rule(_) => self.run(
                overlay,
                Mode::Apply,
                Some(command),
                context,
                |live, exports| live.apply(&exports.apply, command),
                |reply: &Vec<u8>| {
                    if reply.len() > REPLY_BYTES_MAX {
                        return Err(ImportError::Limit("a reply"));
                    }
                    Reply::unpack(reply).map_err(|_| ImportError::Breach("a malformed reply"))?;
                    Ok(reply.len())
                },
            )?,
        };
        Ok(match ended {
            Ok((reply, effects)) => (Outcome::Applied(reply.into()), effects),
            Err(outcome) => (outcome, Effects::default()),
        })
    }

    /// Runs a job. Writes and effects are as in [`apply`](Self::apply). The inner error is the
    /// outcome of a job that failed.
    ///
    /// # Errors
    /// As [`apply`](Self::apply).
    pub fn run_job(
        &mut self,
        overlay: &mut Overlay,
        context: EntryContext,
        key: &[u8],
        payload: &[u8],
    ) -> Result<Result<Effects, Outcome>, Fault> {
        let ended = match &self.module.code {
            Code::Native(module) => native::run(overlay, &self.prefix, &context, |store| {
                module.run_job(store, &context, key, payload)
            })?,
            Code::Component(_) | Code::Rule(_) => self.run(
                overlay,
                Mode::Job,
                Some(key),
                context,
                |live, exports| exports.run_job(live, key, payload),
                |()| Ok(0),
            )?,
        };
        Ok(ended.map(|((), effects)| effects))
    }

    /// Runs one step of the migration from `from_schema`. The first step gets no cursor, each
    /// further step gets the cursor that the previous one returned. A step that returns no cursor
    /// is the last one. Migrations emit no events. A failed step leaves no writes in the overlay;
    /// the caller must drop the writes of earlier steps.
    ///
    /// # Errors
    /// As [`apply`](Self::apply).
    pub fn migrate(
        &mut self,
        overlay: &mut Overlay,
        context: EntryContext,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Result<Option<Vec<u8>>, Outcome>, Fault> {
        let ended = match &self.module.code {
            Code::Native(module) => native::run(overlay, &self.prefix, &context, |store| {
                module.migrate(store, from_schema, cursor)
            })?,
            Code::Component(_) | Code::Rule(_) => self.run(
                overlay,
                Mode::Migrate,
                None,
                context,
                |live, exports| exports.migrate(live, from_schema, cursor),
                |next: &Option<Vec<u8>>| {
                    let bytes = next.as_ref().map_or(0, Vec::len);
                    if bytes > CURSOR_BYTES_MAX {
                        Err(ImportError::Limit("a cursor"))
                    } else {
                        Ok(0)
                    }
                },
            )?,
        };
        Ok(ended.map(|(cursor, _)| cursor))
    }

    /// Returns one page of the module's findings about the state in `overlay`. Unlike
    /// [`Module::check`], it is bounded by fuel, because an activation may depend on the result.
    ///
    /// # Errors
    /// As [`apply`](Self::apply).
    pub fn check(
        &mut self,
        overlay: &mut Overlay,
        context: EntryContext,
        cursor: Option<&[u8]>,
    ) -> Result<Result<Page<Finding>, Outcome>, Fault> {
        if let Code::Native(module) = &self.module.code {
            let page =
                native::run(overlay, &self.prefix, &context, |store| module.check(store, cursor))?;
            return Ok(page.map(|(page, _)| page));
        }
        let mut findings = Vec::new();
        let ended = self.run(
            overlay,
            Mode::Read,
            None,
            context,
            |live, exports| live.ask(&exports.check, (cursor,)),
            |page: &CheckPage| {
                let next_bytes = page.next.as_ref().map_or(0, Vec::len);
                if page.findings.len() > REPLY_BYTES_MAX || next_bytes > CURSOR_BYTES_MAX {
                    return Err(ImportError::Limit("the findings or the cursor of a page"));
                }
                findings = Codec::unpack(&page.findings)
                    .map_err(|_| ImportError::Breach("malformed findings"))?;
                Ok(0)
            },
        )?;
        Ok(ended.map(|(page, _)| (findings, page.next)))
    }

    /// Makes one call under a savepoint. `check` may reject a result. Otherwise it returns the
    /// number of bytes that are held until the entry is done. `input` is a command, or a job's key.
    fn run<T>(
        &mut self,
        overlay: &mut Overlay,
        mode: Mode,
        input: Option<&[u8]>,
        context: EntryContext,
        call: impl FnOnce(&mut RunningInstance, &Exports) -> wasmtime::Result<Answer<T>>,
        check: impl FnOnce(&T) -> Result<usize, ImportError>,
    ) -> Result<Result<(T, Effects), Outcome>, Fault> {
        let origin = Origin::Entry(context.lsn, context.time_us);
        let (lsn, index) = (context.lsn.0, context.index);
        let (command, job_key) = if mode == Mode::Job { (None, input) } else { (input, None) };
        let at = At { lsn, index, export: mode.export(), origin, command, job_key };
        let module = Arc::clone(&self.module);
        let program = &module.compiled()?.apply;
        let granted = self.call_fuel(command.map_or(0, <[u8]>::len)).min(self.fuel_left);
        self.lacked_room = false;
        self.tracer.iter().for_each(|tracer| tracer.begin(at.export, granted));
        let mut live = match self.live.take().map_or_else(|| self.start(), Ok) {
            Ok(live) => live,
            Err(ending) => return self.reject(ending, &at, granted).map(Err),
        };
        live.store.data_mut().log.take_if(|_| self.is_trial);
        overlay.savepoint();
        live.store.data_mut().begin(mode, std::mem::take(overlay), context);
        live.store.data_mut().fuel = Fuel::new(granted);
        let answer = call(&mut live, &program.exports);
        let effects;
        (*overlay, effects) = live.store.data_mut().end();
        let event_bytes = live.store.data().event_bytes + EVENT_BYTES * effects.events.len();
        let left = match &answer {
            Err(error) if program.charges_hidden_work && fuel::hides_work(error) => 0,
            _ => live.store.data().fuel.left(),
        };
        self.fuel_left -= granted.saturating_sub(left);

        let rejection = match answer {
            Ok(Ok(result)) => {
                let written = self.written_bytes + overlay.written_bytes();
                let answered = check(&result).and_then(|bytes| {
                    let answered = self.answered_bytes + event_bytes + bytes;
                    self.lacked_room =
                        written > ENTRY_WRITTEN_BYTES_MAX || answered > ENTRY_ANSWERED_BYTES_MAX;
                    if written > ENTRY_WRITTEN_BYTES_MAX {
                        Err(ImportError::Limit("the writes of an entry"))
                    } else if answered > ENTRY_ANSWERED_BYTES_MAX {
                        Err(ImportError::Limit("the replies and events of an entry"))
                    } else {
                        Ok(answered)
                    }
                });
                match answered {
                    Ok(answered) => {
                        self.tracer.iter().for_each(|tracer| tracer.end(left, None));
                        (self.written_bytes, self.answered_bytes) = (written, answered);
                        self.live = Some(live);
                        overlay.commit();
                        return Ok(Ok((result, effects)));
                    }
                    Err(error) => wasmtime::Error::from(error).into(),
                }
            }
            Ok(Err(refusal)) => {
                self.tracer.iter().for_each(|tracer| tracer.end(left, None));
                self.live = Some(live);
                overlay.rollback();
                let refusal: Failure = refusal.into();
                if command.is_some() && !self.is_trial {
                    let Failure { code, message, .. } = &refusal;
                    let text = format!("{}: error {code}: {message}", at.call_name(&module));
                    module.log_refusal(origin, &text);
                }
                return Ok(Err(Outcome::Refused(refusal)));
            }
            Err(error) => CallError::from(error).after(live.store.data_mut().panic.take()),
        };
        overlay.rollback();
        self.reject(rejection, &at, left).map(Err)
    }

    fn start(&self) -> Result<RunningInstance, CallError> {
        let name = Arc::clone(&self.module.name);
        let mut call = Call::new(name, self.prefix.clone(), &self.limits, true);
        call.tracer = self.tracer.clone().filter(Tracer::traces_imports);
        call.api = self.module.api().cloned();
        let compiled = self.module.compiled().map_err(CallError::Fault)?;

        // A trial decides nothing, so it may end as a fault when the clients' memory is used up.
        if self.is_trial {
            call.memory.meter = compiled.limiter.meter();
        }
        compiled.apply.start(call, None).map_err(CallError::from)
    }

    /// Turns the error that ended a call into the replicated outcome of its command. Fails if the
    /// error is a fault of this frontend. The outcome has no error text, because that can differ
    /// between frontends. The text stays on this frontend.
    fn reject(&mut self, ending: CallError, at: &At<'_>, left: u64) -> Result<Outcome, Fault> {
        match ending {
            CallError::Rejected(rejection, why) if self.is_trial => {
                self.trap = Some(why.reason);
                Ok(Outcome::Rejected(rejection))
            }
            CallError::Rejected(rejection, why) => {
                let At { lsn, index, export, origin, .. } = *at;
                self.module.log_trap(origin, &format!("{}: {why}", at.call_name(&self.module)));
                let module = &self.module.name;
                crate::logging::warn!(
                    %module, lsn, index, export, ?rejection, within = why.within(),
                    "a command was ended: {}", why.reason
                );
                self.tracer.iter().for_each(|tracer| tracer.end(left, Some(why.to_string())));
                let is_limit = rejection == Rejection::Limit;
                self.trap = Some(if is_limit { why.reason } else { why.to_string() });
                Ok(Outcome::Rejected(rejection))
            }
            CallError::Deadline => Err(Fault("a deadline ended a replicated call".to_owned())),
            CallError::Fault(fault) => Err(fault),
        }
    }
}

/// The position and export of a call, for the local log.
struct At<'c> {
    lsn: u64,
    index: u32,
    export: &'static str,
    origin: Origin,
    command: Option<&'c [u8]>,
    job_key: Option<&'c [u8]>,
}

impl At<'_> {
    /// Returns the export, and for a service also the name of the command's function or the job's
    /// queue. No backtrace has that name, because the function is inlined.
    fn call_name(&self, module: &Module) -> String {
        if let Some(queued) = self.job_key.and_then(|key| key.strip_prefix(QUEUED_JOBS)) {
            let queue = queued.split(|byte| *byte == b':').next().unwrap_or_default();
            return format!("{} {}", self.export, queue.escape_ascii());
        }
        let declared = module.api().and_then(|api| api.call(&call_of_command(self.command?)?));
        match declared {
            Some(call) => format!("{} {}", self.export, call.name),
            None => self.export.to_owned(),
        }
    }
}

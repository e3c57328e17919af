//! Jobs whose keys and payloads have types, which the host compares at each activation.

use std::marker::PhantomData;

use quorate_wire::layout::{Nodes, QueueLayout, queue_prefix};
use quorate_wire::outbound::{Answer, AnswerPayload, HookDeclaration, OutboxDeclaration, Webhook};
use quorate_wire::{Api, Codec, Failure};

use super::bytes::{KeyBytes, ValueBytes};
use crate::key::Key;
use crate::machine::{Context, undecodable};
use crate::outbox::Outbox;
use crate::row_access::EntryTypes;
use crate::store::{Job, WriteStore};

/// [Jobs](Job) with keys of the type `K` and payloads of the type `P`. The function with the
/// attribute `job` runs them.
///
/// ```
/// # use quorate_guest::{*, testing::Harness};
/// #[service]
/// mod bank {
///     use quorate_guest::*;
///
///     #[table(account)]
///     const CENTS: Table<u64, u64> = Table::new(1);
///     const PAYMENTS: JobQueue<u64, u64> = JobQueue::new("payments");
///
///     #[command]
///     fn order(context: &Context, store: &mut dyn WriteStore, account: u64, cents: u64) {
///         PAYMENTS.put(store, &account, context.time_us + 20_000_000, &cents);
///     }
///
///     #[job(PAYMENTS)]
///     fn pay(_: &Context, store: &mut dyn WriteStore, account: u64, cents: u64)
///     -> Result<(), Failure> {
///         CENTS.put(store, &account, &cents);
///         Ok(())
///     }
/// }
///
/// # fn main() -> Result<(), Failure> {
/// let mut bank = Harness::<bank::Module>::new();
/// bank.text("CALL order(7, 1001)")?;
/// assert_eq!(bank.run_jobs()?, 0);
/// bank.time_us += 20_000_000;
/// assert_eq!(bank.run_jobs()?, 1);
/// # Ok(()) }
/// ```
pub struct JobQueue<K, P> {
    name: &'static str,
    ignores_leaps: bool,
    types: PhantomData<fn() -> (K, P)>,
}

impl<K: Key, P: Codec> JobQueue<K, P> {
    /// Creates a queue. Waiting jobs are stored under `name`, which has letters, digits, `_` and
    /// `-`.
    pub const fn new(name: &'static str) -> Self {
        let mut rest = name.as_bytes();
        while let [sign, others @ ..] = rest {
            let is_allowed = sign.is_ascii_alphanumeric() || matches!(sign, b'_' | b'-');
            assert!(is_allowed, "the name of a queue has only letters, digits, '_' and '-'");
            rest = others;
        }
        Self { name, ignores_leaps: false, types: PhantomData }
    }

    /// Lets the jobs run even if only a [leap of the cluster's time](crate::clock) has made them
    /// due. Use it only for jobs that delete and expire nothing. The service then needs release
    /// 0.7.0.
    #[must_use]
    pub const fn ignoring_leaps(self) -> Self {
        Self { name: self.name, ignores_leaps: true, types: PhantomData }
    }

    /// Adds a job, or replaces the job with this key. `due_us` is as in [`Job::due_us`].
    pub fn put(&self, store: &mut dyn WriteStore, key: &K, due_us: u64, payload: &P) {
        store.put_job(&Job { key: self.job_key(key), due_us, payload: payload.pack() });
    }

    /// Removes a job, whether it exists or not.
    pub fn delete(&self, store: &mut dyn WriteStore, key: &K) {
        store.delete_job(&self.job_key(key));
    }

    fn job_key(&self, key: &K) -> Vec<u8> {
        let mut bytes = queue_prefix(self.name);
        key.encode_key(&mut bytes);
        bytes
    }
}

type Ran = Result<(), Failure>;
pub(super) type Run = Box<dyn Fn(&Context, &mut dyn WriteStore, &[u8], &[u8]) -> Ran>;

/// A queue of any types, with its function.
pub struct JobHandler {
    pub(super) name: String,
    pub(super) source: JobSource,
    pub(super) types: EntryTypes,
    pub(super) run: Run,
}

/// The origin of a queue's jobs.
pub(super) enum JobSource {
    Module {
        ignores_leaps: bool,
    },
    Outbox(OutboxDeclaration),
    Hook(HookDeclaration),
    #[cfg(feature = "cron")]
    Schedule(quorate_wire::schedule::ScheduleDeclaration),
}

impl JobHandler {
    pub fn new<K: Key + 'static, P: Codec + 'static>(
        queue: JobQueue<K, P>,
        function: fn(&Context, &mut dyn WriteStore, K, P) -> Ran,
    ) -> Self {
        Self::of(queue, function)
    }

    pub fn described(
        queue: JobQueue<KeyBytes, ValueBytes>,
        types: EntryTypes,
        function: impl Fn(&Context, &mut dyn WriteStore, KeyBytes, ValueBytes) -> Ran + 'static,
    ) -> Self {
        Self::of(queue, function).with_types(types)
    }

    fn of<K: Key + 'static, P: Codec + 'static>(
        queue: JobQueue<K, P>,
        function: impl Fn(&Context, &mut dyn WriteStore, K, P) -> Ran + 'static,
    ) -> Self {
        let run: Run = Box::new(move |context, store, mut key, payload| {
            let key = K::decode_key(&mut key).map_err(undecodable)?;
            function(context, store, key, P::unpack(payload).map_err(undecodable)?)
        });
        let JobQueue { name, ignores_leaps, .. } = queue;
        let source = JobSource::Module { ignores_leaps };
        Self { name: name.to_owned(), source, types: EntryTypes::of::<K, P>(), run }
    }

    /// Returns the handler of the answers in an outbox.
    pub fn of_answers<K: Key + 'static, P: Codec + 'static>(
        outbox: Outbox<K, P>,
        function: impl Fn(&Context, &mut dyn WriteStore, K, P, Answer) -> Ran + 'static,
    ) -> Self {
        let run: Run = Box::new(move |context, store, mut key, packed| {
            let key = K::decode_key(&mut key).map_err(undecodable)?;
            let AnswerPayload { payload, answer, .. } =
                AnswerPayload::unpack(packed).map_err(undecodable)?;
            function(context, store, key, P::unpack(&payload).map_err(undecodable)?, answer)
        });
        let outbox = outbox.declaration();
        let (name, types) = (outbox.queue(), EntryTypes::of::<K, P>());
        Self { name, source: JobSource::Outbox(outbox), types, run }
    }

    /// Returns the handler of a receiver's webhooks, which gets these headers.
    pub fn of_webhooks(
        receiver: &str,
        headers: &[&str],
        function: impl Fn(&Context, &mut dyn WriteStore, Webhook) -> Ran + 'static,
    ) -> Self {
        let run: Run = Box::new(move |context, store, _, packed| {
            function(context, store, Webhook::unpack(packed).map_err(undecodable)?)
        });
        let headers = headers.iter().map(|name| name.to_ascii_lowercase()).collect();
        let hook = HookDeclaration { receiver: receiver.to_owned(), headers };
        let (name, types) = (hook.queue(), EntryTypes::of::<u64, ()>());
        Self { name, source: JobSource::Hook(hook), types, run }
    }

    /// Replaces the types of keys and payloads that Rust sees only as bytes.
    #[must_use]
    pub fn with_types(self, types: EntryTypes) -> Self {
        Self { types, ..self }
    }

    /// Returns the layout of the waiting jobs or requests. A webhook never waits, so it has none.
    pub(super) fn layout(&self, nodes: &mut Nodes) -> Option<QueueLayout> {
        if let JobSource::Hook(_) = self.source {
            return None;
        }
        let (key, payload) = self.types.nodes(&[], nodes);
        Some(QueueLayout { name: self.name.clone(), key, payload })
    }

    /// Adds what the host must know besides the layout.
    pub(super) fn declare(self, api: &mut Api) {
        match self.source {
            JobSource::Module { ignores_leaps: false } => {}
            JobSource::Module { ignores_leaps: true } => api.leap_ignoring_queues.push(self.name),
            JobSource::Outbox(outbox) => api.outboxes.push(outbox),
            JobSource::Hook(hook) => api.hooks.push(hook),
            #[cfg(feature = "cron")]
            JobSource::Schedule(schedule) => {
                // The module then fails in its first test, and cannot be installed.
                super::check_schedule(&schedule).unwrap_or_else(|it| panic!("{}", it.message));
                api.schedules.push(schedule);
            }
        }
    }

    /// Runs a job, or returns `None` if the job is not in this queue.
    pub(super) fn run(
        &self,
        context: &Context,
        store: &mut dyn WriteStore,
        key: &[u8],
        payload: &[u8],
    ) -> Option<Ran> {
        let own_key = key.strip_prefix(&queue_prefix(&self.name)[..])?;
        Some((self.run)(context, store, own_key, payload))
    }
}

//! The audit log: logins, refusals and statements.
//!
//! Each event is a line with StarRocks' field names, as in `fe.audit.log`, or a JSON object with
//! the same names. Fields that StarRocks has for backends are missing. `Lsn` is added: the applied
//! LSN that the answer is based on. So is `Module`, if the client has chosen one. `Stmt` is the
//! last field, because only it can contain `|`.
//!
//! [`Audit::record`] never waits for the disk: a [`LineQueue`] of limited size writes the events.
//! If the queue is full, it drops the event and counts it.

mod event;

use std::fmt;
use std::io::{self, Write};
use std::net::IpAddr;
use std::time::{Duration, Instant};

pub use event::{AuditEvent, AuditKind};
use quorate_wire::Failure;

use super::line_queue::LineQueue;
use super::trace::Trace;
use crate::access::{Login, without_token};

/// Maximum memory of events that wait for the disk. Further events are dropped.
const QUEUE_BYTES_MAX: usize = 32 << 20;
/// Maximum number of bytes of a user name. Strangers choose the names of refused logins.
const USER_BYTES_MAX: usize = 256;
/// Time for which the first event waits, so that further ones can be written together with it.
const GATHER_TIME: Duration = Duration::from_millis(20);
/// Maximum time for which [`Audit::finish`] waits.
const FINISH_TIMEOUT: Duration = Duration::from_secs(5);

/// The form of the lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditFormat {
    /// `|Name=value` for each field, as in StarRocks.
    Text,
    /// A JSON object.
    Json,
}

/// A handle to the audit log of a frontend. Clones share the same log.
#[derive(Clone, Default)]
pub struct Audit(Option<LineQueue<AuditEvent>>);

impl Audit {
    /// Starts a log that writes to `file`. `frontend` is the address in the field `feIp`.
    ///
    /// # Errors
    /// If the system cannot create the thread that writes.
    pub fn start(
        mut file: Box<dyn Write + Send>,
        format: AuditFormat,
        frontend: String,
    ) -> io::Result<Self> {
        let (mut number, mut is_failing) = (0, false);
        let write = move |events: Vec<AuditEvent>, _lost: u64| {
            if events.is_empty() {
                return Ok(());
            }
            let mut lines = Vec::new();
            for event in events {
                number += 1;
                event.write(&mut lines, format, number, &frontend);
            }
            let written = file.write_all(&lines).and_then(|()| file.flush());
            match &written {
                Err(error) if !is_failing => {
                    crate::logging::error!(%error, "the audit log cannot be written; events are lost");
                }
                Ok(()) if is_failing => crate::logging::info!("the audit log is written again"),
                _ => {}
            }
            is_failing = written.is_err();
            written
        };
        let queue = LineQueue::start("audit", QUEUE_BYTES_MAX, GATHER_TIME, write)?;
        Ok(Self(Some(queue)))
    }

    /// Returns a log that records nothing.
    pub fn off() -> Self {
        Self(None)
    }

    /// Records a login, or its refusal with the reason. `user` is the name that the client gave.
    /// Servers whose clients log in with each request only record refusals.
    pub fn login(&self, address: IpAddr, user: &str, login: Result<&Login, &Failure>) {
        if !self.is_on() {
            return;
        }
        let user = if login.is_ok() { user } else { without_token(user) };
        self.record(AuditEvent {
            client: address.to_canonical().to_string(),
            user: user[..user.floor_char_boundary(USER_BYTES_MAX)].to_owned(),
            account: login.map_or_else(|_| String::new(), |login| login.account.to_string()),
            error: login.map_or_else(|failure| failure.code, |_| 0),
            statement: login.err().map(|failure| failure.message.clone()).unwrap_or_default(),
            ..AuditEvent::new(AuditKind::Login)
        });
    }

    /// Records a call that ran outside of a session, such as a backup or a subscription. `call`
    /// names it, without secrets. `module` is empty unless the client has named one.
    pub fn call(
        &self,
        address: IpAddr,
        login: &Login,
        (module, call): (&str, &str),
        began: Instant,
        failure: Option<&Failure>,
    ) {
        if !self.is_on() {
            return;
        }
        let error = failure.map_or(0, |failure| failure.code);
        self.record(AuditEvent {
            error,
            ..Self::event_of_call(address, login, (module, call), began)
        });
    }

    /// Returns the event for a call outside of a session that has succeeded.
    pub(crate) fn event_of_call(
        address: IpAddr,
        login: &Login,
        (module, call): (&str, &str),
        began: Instant,
    ) -> AuditEvent {
        AuditEvent {
            client: address.to_canonical().to_string(),
            user: login.caller.name.clone(),
            account: login.account.to_string(),
            module: module[..module.floor_char_boundary(USER_BYTES_MAX)].to_owned(),
            statement: call.to_owned(),
            ..AuditEvent::ended(AuditKind::Statement, began)
        }
    }

    /// Records an event. Does not wait for the disk. An event without an id gets that of the
    /// request during which it is recorded.
    pub fn record(&self, event: AuditEvent) {
        if let Some(queue) = &self.0 {
            let mut event = event;
            if event.query_id.is_empty()
                && let Some(id) = Trace::current_id()
            {
                event.query_id = id.to_string();
            }
            let bytes = event.bytes();
            queue.push(event, bytes);
        }
    }

    /// Returns whether events are recorded. If not, callers need not create them.
    pub fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// Returns the number of events that are missing in the log since the start, because the queue
    /// was full or the file could not be written.
    pub fn dropped(&self) -> u64 {
        self.0.as_ref().map_or(0, LineQueue::lost)
    }

    /// Waits until the events so far are written, but no longer than five seconds, because a failed
    /// disk may never answer. Blocks.
    pub fn finish(&self) {
        if self.0.as_ref().is_some_and(|queue| !queue.finish(FINISH_TIMEOUT)) {
            crate::logging::warn!(
                "the last events of the audit log are lost: its disk does not answer"
            );
        }
    }
}

impl fmt::Debug for Audit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_on() { "Audit(on)" } else { "Audit(off)" })
    }
}

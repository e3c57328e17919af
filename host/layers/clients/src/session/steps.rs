//! Runs a request to the module together with the follow-ups that the module names.
//!
//! Each step is a request of its own to the backend. So nothing is held between two steps, and
//! another module may become active meanwhile. A follow-up goes to the module unparsed: a module
//! cannot run statements of the host in the name of its caller.

use std::time::Duration;

use quorate_wire::joined::Joined;
use quorate_wire::{Failure, errors};
use tokio::time::{Instant, sleep};

use crate::session::{Answer, Consistency, Request, Sessions, Statement, StatementContext};

/// Maximum number of steps of one statement. A wait for the longest `query_timeout` has fewer.
const STEPS_MAX: u32 = 1_000_000;
/// The pause after a step without a command. It doubles with each further one.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// The longest pause. A frontend that stops waits so long for the statement.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// A statement that continues a request to the module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FollowUp {
    /// The text for the module.
    pub statement: String,
    /// True if the request has applied a command.
    pub is_after_command: bool,
}

/// The progress of a statement. It outlives the future of [`run`](Self::run), which a session
/// drops after `KILL`.
#[derive(Debug, Default)]
pub struct Steps {
    /// The greatest LSN of all answers so far.
    pub lsn: u64,
    /// True if the command of any step was applied.
    pub has_written: bool,
    /// The follow-up that runs or is next.
    next: Option<String>,
}

impl Steps {
    /// Executes a statement and its follow-ups, and returns the last answer.
    ///
    /// # Errors
    /// The first error of a step. Between two steps: 3024 at the deadline, 1317 if the frontend
    /// stops or there are too many steps. [`explain`](Self::explain) adds the step.
    pub async fn run(
        &mut self,
        sessions: &Sessions,
        mut context: StatementContext,
        mut statement: Statement,
    ) -> Result<Answer, Failure> {
        let mut pause = PAUSE_MIN;
        let mut joined = Joined::default();
        for _ in 0..STEPS_MAX {
            let mut answer = sessions.backend().execute(context.clone(), statement).await?;
            self.has_written |= answer.has_written;
            self.lsn = self.lsn.max(answer.lsn);
            let Some(follow_up) = answer.follow_up.take() else {
                return Ok(Answer { reply: joined.finish(answer.reply), ..answer });
            };
            drop(answer.documents);
            self.next = Some(follow_up.statement.clone());
            if joined.add(answer.reply)? || follow_up.is_after_command {
                pause = PAUSE_MIN;
            } else {
                sleep(pause.min(context.deadline.saturating_duration_since(Instant::now()))).await;
                pause = PAUSE_MAX.min(2 * pause);
            }
            if Instant::now() >= context.deadline {
                return Err(Failure::of(errors::TIMEOUT, "query_timeout was exceeded"));
            }
            if sessions.last_steps().is_cancelled() {
                return Err(Failure::of(errors::INTERRUPTED, "this frontend stops; use another"));
            }
            context.token = context.token.max(self.lsn);
            if context.consistency == Consistency::Any {
                // The next step must see the command of this one.
                (context.consistency, context.foreign_position) = (Consistency::Session, None);
            }
            statement = Statement::Module(Request::of_text(follow_up.statement));
        }
        Err(Failure::of(errors::INTERRUPTED, format!("a statement has at most {STEPS_MAX} steps")))
    }

    /// Adds the follow-up at which the statement has ended to its error.
    pub fn explain(&self, failure: Failure) -> Failure {
        let Some(next) = &self.next else { return failure };
        let reason = &failure.message;
        // Clients recognise an unknown outcome by the end of the message.
        let message = match errors::TRANSIENT.iter().any(|code| code.is(&failure)) {
            true => format!("the statement has begun, run `{next}` to go on: {reason}"),
            false => format!("{reason} (in the step `{next}`)"),
        };
        Failure { message, ..failure }
    }
}

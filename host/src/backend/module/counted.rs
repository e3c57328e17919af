//! Counts a request for the metrics of its call.

use std::sync::Arc;

use quorate_wire::{Body, Failure};
use tokio::time::Instant;

use super::Services;
use crate::session::{Answer, Request, StatementContext};
use crate::state_machine::{CallCounter, Machine, OTHER_CALL};

impl Services {
    /// Executes a client's request, and counts it. The host's own questions to a module, such as
    /// whether it knows `SHOW DATABASES`, fail by design and must not look like its errors.
    pub(in crate::backend) async fn run_counted(
        &self,
        context: StatementContext,
        request: Request,
    ) -> Result<Answer, Failure> {
        let counted = CountedRequest::begin(self.cluster.machine(), &context, &request);
        let answer = self.run_module(context, &request).await;
        if let Some(counted) = counted {
            counted.end(&answer);
        }
        answer
    }
}

/// A request that runs. It is counted when it is dropped, so a request whose client has left or
/// whose time is up counts too, as an error.
struct CountedRequest {
    counter: Arc<CallCounter>,
    began: Instant,
    has_failed: bool,
}

impl CountedRequest {
    /// Returns `None` if the session's module is not active: a client chooses that name freely.
    fn begin(machine: &Machine, context: &StatementContext, request: &Request) -> Option<Self> {
        let view = machine.view();
        let active = view.module(context.module.as_deref())?;
        let call = active.module.api().and_then(|api| request.declared_in(api));
        let counter = machine.call_counter(active.name(), call.map_or(OTHER_CALL, |it| &it.name));
        Some(Self { counter, began: Instant::now(), has_failed: true })
    }

    /// Counts the request with its answer.
    fn end(mut self, answer: &Result<Answer, Failure>) {
        self.has_failed = match answer.as_ref().map(|answer| &answer.reply.body) {
            Ok(Body::Http(answer)) => answer.status >= 400,
            Ok(_) => false,
            Err(_) => true,
        };
    }
}

impl Drop for CountedRequest {
    fn drop(&mut self) {
        self.counter.note_request(self.began.elapsed(), self.has_failed);
    }
}

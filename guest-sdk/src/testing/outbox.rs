//! Shows the requests of a service, and gives it answers and webhooks. Nothing is sent.

use quorate_wire::outbound::{Answer, AnswerPayload, OutboxEntry};
use quorate_wire::{Codec, Failure, Header, errors};

use super::Harness;
use super::replay::Work;
use crate::machine::Machine;
use crate::store::Job;

impl<M: Machine> Harness<M> {
    /// Returns the requests that wait for an answer, by outbox and key.
    ///
    /// # Panics
    /// Panics if the module does not declare the outbox of one, because the host would trap.
    pub fn requests(&self) -> Vec<OutboxEntry> {
        let (requests, api) = (self.store.requests(), M::api().unwrap_or_default());
        for OutboxEntry { outbox, .. } in &requests {
            let is_declared = api.outboxes.iter().any(|known| known.name == outbox.name);
            assert!(is_declared, "no function has #[answer] for the outbox '{}'", outbox.name);
        }
        requests
    }

    /// Gives the final answer to one of the [`requests`](Self::requests), and runs its handler.
    ///
    /// # Errors
    /// Returns the failure of the handler. The answer then stays as a job.
    ///
    /// # Panics
    /// Also panics if the request does not wait.
    pub fn answer(&mut self, request: &OutboxEntry, mut answer: Answer) -> Result<(), Failure> {
        assert!(self.store.requests().contains(request), "this request waits for no answer");
        if let Answer::Status(_, response) = &mut answer {
            response.truncate();
        }
        let payload = request.payload.clone();
        let payload = AnswerPayload { payload, answer, lost_since_us: None }.pack();
        let key = request.outbox.request_id(&request.key);
        let job = Job { key, due_us: self.time_us, payload };

        let ended = self.work(Work::Given(job.clone()));
        if ended.is_err() {
            self.store.keep_job(job);
        }
        ended.map(drop)
    }

    /// Runs the hook of a receiver, as for a new delivery with a valid signature.
    ///
    /// # Errors
    /// Returns the failure of the hook, or the host's refusal if there is no hook or the webhook is
    /// too large.
    pub fn webhook(
        &mut self,
        receiver: &str,
        headers: &[(&str, &str)],
        body: impl Into<Vec<u8>>,
    ) -> Result<(), Failure> {
        let api = M::api().unwrap_or_default();
        let Some(hook) = api.hook(receiver) else {
            return Err(Failure::of(errors::NOT_FOUND, format!("'{receiver}' has no hook")));
        };
        let header = |(name, value): &(&str, &str)| Header {
            name: name.to_ascii_lowercase(),
            value: (*value).to_owned(),
        };
        let webhook = hook.webhook(headers.iter().map(header).collect(), body.into());
        webhook.check_size()?;

        let job = Job { key: hook.job_key(), due_us: self.time_us, payload: webhook.pack() };
        self.work(Work::Given(job)).map(drop)
    }
}

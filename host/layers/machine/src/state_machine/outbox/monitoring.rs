//! Reads the backlogs of outboxes for operators. All functions block.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_wire::layout::queue_prefix;

use super::key_text::key_text;
use crate::state_machine::layout::Record;
use crate::state_machine::{Job, MachineView};
use crate::types::ViewError;
use crate::wasm::{ReceiverRows, WaitingRequest};

/// The requests that wait for one receiver of one module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboxBacklog {
    /// The name of the module, which may be inactive.
    pub module: String,
    /// The name of the receiver.
    pub receiver: String,
    /// The number of requests, including those in flight.
    pub requests: u64,
    /// The age of the oldest one, or 0.
    pub age: Duration,
}

impl MachineView {
    /// Returns a backlog for each receiver that has requests, or an outbox in an active module.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn outbox_backlogs(&self, now_us: u64) -> Result<Vec<OutboxBacklog>, ViewError> {
        let mut counts = BTreeMap::new();
        for active in self.active_modules() {
            for outbox in active.module.api().iter().flat_map(|api| &api.outboxes) {
                counts.insert((active.name().to_owned(), outbox.receiver.clone()), 0);
            }
        }
        for backlog in self.receiver_backlogs()? {
            counts.insert((backlog.module, backlog.receiver), backlog.requests);
        }

        let mut backlogs = Vec::new();
        for ((module, receiver), requests) in counts {
            // An empty backlog saves the search through the deleted rows of finished requests.
            let age = match requests {
                0 => None,
                _ => self.oldest_request_age(&module, &receiver, now_us.max(self.time_us()))?,
            };
            let age = age.unwrap_or_default();
            backlogs.push(OutboxBacklog { module, receiver, requests, age });
        }
        Ok(backlogs)
    }

    /// Returns a receiver's requests that are in flight, and then those that are due first. Each
    /// comes with its key as text.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn next_requests(
        &self,
        module: &str,
        receiver: &str,
        rows_max: usize,
    ) -> Result<Vec<(WaitingRequest, String)>, ViewError> {
        let Some(rows) = self.registry().outbox_rows(module) else { return Ok(Vec::new()) };
        let state = self.overlay();

        // The index by age holds the bodies, so it is too large to read here.
        let mut ids = Vec::new();
        for kind in [ReceiverRows::Claimed, ReceiverRows::Due] {
            ids.extend(rows.sorted(&state, (kind, receiver), 0..u64::MAX, rows_max)?);
        }

        // Unlike the active version, the record knows the keys of each outbox that has requests.
        let record = Record::find(&state, module)?.unwrap_or_default();
        let mut requests = Vec::new();
        for (_, id) in ids.iter().take(rows_max) {
            let Some(request) = rows.find(&state, id)? else { continue };
            let key = queue_key_text(&record, &request.outbox.queue(), &request.key);
            requests.push((self.registry().holds.with_doubt(request), key));
        }
        Ok(requests)
    }

    /// Returns the keys of a module's jobs as text. A job in a queue, such as an answer, has the
    /// name of its queue and the values of its key.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn job_key_texts(&self, module: &str, jobs: &[Job]) -> Result<Vec<String>, ViewError> {
        let record = Record::find(&self.overlay(), module)?.unwrap_or_default();
        let queues = record.extension.as_ref().map_or(&[][..], |extension| &extension.queues[..]);
        let text = |job: &Job| {
            for queue in queues {
                if let Some(key) = job.id.key.strip_prefix(&queue_prefix(&queue.name)[..]) {
                    return format!(
                        "{}: {}",
                        queue.name,
                        queue_key_text(&record, &queue.name, key)
                    );
                }
            }
            job.id.key.escape_ascii().to_string()
        };
        Ok(jobs.iter().map(text).collect())
    }
}

fn queue_key_text(record: &Record, name: &str, key: &[u8]) -> String {
    let mut queues = record.extension.iter().flat_map(|extension| &extension.queues);
    let queue = queues.find(|queue| queue.name == name);
    let text = queue.and_then(|queue| key_text(&record.nodes, queue.key, key));
    text.unwrap_or_else(|| format!("0x{}", hex::encode(key)))
}

//! Lets one commit also answer the appends that wait for the same table.
//!
//! Writers of one table take turns: the host lets one request hold the table's advisory lock
//! (*turn*), and the others wait. `objects.rs` evaluates each commit to a single table through this
//! file, which offers the waiting requests to `prepare` as the commit's *company*. Their appends
//! can then share one metadata file and one command, and the host sends them the same answer.
//!
//! A `Call` is one REST request with the state that it reads.

use std::collections::BTreeSet;

use quorate_guest::{Evaluation, HttpRequest, Then, turns};

use super::{Call, Evaluated, Key};
use crate::format::metadata::Commit;
use crate::prepare::appends::{Company, Waiting};
use crate::state::appends::Further;
use crate::state::command::Client;
use crate::state::rules::refusals::Refused;

/// The size in bytes up to which a request body is cheap enough to parse each time that the host
/// repeats an evaluation.
pub(super) const SHORT_BYTES_MAX: usize = 64 << 10;

impl Call<'_> {
    /// Evaluates a commit to one table with `run`, together with the requests that wait for the
    /// table. `parse` reads the body of a waiting request, and returns `None` unless it is a commit
    /// to the same table.
    pub(super) fn with_waiting(
        &self,
        parse: impl Fn(&[u8]) -> Option<Commit<'_>>,
        run: impl Fn(&Company<'_>) -> Evaluated,
    ) -> Evaluated {
        // `tentatively` lets the checks of a commit put off reading the files that they need. The
        // host can then read those files while it writes the new ones.
        let run = |company: &Company<'_>| self.scope.tentatively(company, &run);
        let store = self.scope.store;
        let requests = turns::waiting(store);

        // One command must not record two answers under the same `Idempotency-Key`.
        let mut keys = BTreeSet::new();
        if let Client::Http { key: Some(own) } = self.client {
            // A stored key is a pair of digests: that of the header, and that of the request. The
            // first one alone tells whether two requests have sent the same header.
            keys.insert(own.0);
        }

        let mut waiting = Vec::new();
        for (index, request) in requests.iter().enumerate().filter(|(_, other)| self.is_like(other))
        {
            let Ok(key) = Key::of(&self.scope, request) else {
                continue;
            };
            // A waiting request stays out of this commit if its key has a recorded answer, or
            // belongs to another request of this commit. It is evaluated when its own turn comes.
            let is_free = |key: Key| matches!(key.outcome(&self.scope), Ok(None));
            if key.is_none_or(|key| is_free(key) && keys.insert(key.stored.0))
                && let Some(commit) = parse(&request.body)
            {
                let request = commit.fingerprint(self.scope.context.caller.id);
                let key = key.map(|key| key.stored);
                // The command records a `Further` for each request that joins it. `request` is the
                // fingerprint by which a repetition is recognised, and the answer is stored under
                // `key`.
                waiting.push(Waiting { index, commit, further: Further { request, key } });
            }
        }
        if waiting.is_empty() {
            // No request can join. `Company::of(1)` stands for a commit to one table alone.
            return run(&Company::of(1));
        }

        // If the joint commit is refused, one of the waiting requests may be the cause. So that
        // refusal is discarded, and this request is evaluated again alone.
        let evaluation = run(&Company::with(&waiting)).or_else(|_| {
            // If a commit rule has refused the joint commit, the refusal must not be recorded,
            // because no client gets it.
            Refused::withdraw(store);
            run(&Company::with(&[]))
        })?;

        // The host must know which of the waiting requests the command has taken.
        if let Evaluation::Write(writing) = &evaluation
            && let Then::Command(command) = &writing.then
        {
            let served = command.action.further();
            for companion in &waiting {
                if served.contains(&companion.further) {
                    turns::serve(store, companion.index);
                }
            }
        }
        Ok(evaluation)
    }

    /// Returns whether `other` may share the answer to this request: it has the same method, path
    /// and query, and its body is short enough to parse.
    fn is_like(&self, other: &HttpRequest) -> bool {
        let HttpRequest { method, path, query, .. } = self.request;
        (method, path, query) == (&other.method, &other.path, &other.query)
            && other.body.len() <= SHORT_BYTES_MAX
    }
}

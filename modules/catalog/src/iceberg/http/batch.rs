//! Lets one commit also answer the appends that wait for the same table.

use std::collections::BTreeSet;

use quorate_guest::{Evaluation, HttpRequest, Then, turns};

use super::{Call, Evaluated, idempotency_key};
use crate::iceberg::appends::model::Further;
use crate::iceberg::appends::{Company, Waiting};
use crate::iceberg::command::Client;
use crate::iceberg::keys::OUTCOMES;
use crate::iceberg::metadata::Commit;

/// The maximum size of a request that is parsed in each round of an evaluation, in bytes.
pub(super) const SHORT_BYTES_MAX: usize = 64 << 10;

impl Call<'_> {
    /// Evaluates a commit to one table with `run`. `parse` reads a waiting request with the same
    /// path, if it is for the same table. A refusal may be due to another request, so the commit is
    /// then evaluated alone.
    pub(super) fn with_waiting(
        &self,
        parse: impl Fn(&[u8]) -> Option<Commit<'_>>,
        run: impl Fn(&Company<'_>) -> Evaluated,
    ) -> Evaluated {
        let store = self.scope.store;
        let requests = turns::waiting(store);
        let mut keys = BTreeSet::new();
        if let Client::Http { key: Some(own) } = self.client {
            keys.insert(own);
        }
        let mut waiting = Vec::new();
        for (index, request) in requests.iter().enumerate().filter(|(_, one)| self.is_like(one)) {
            let Ok(key) = request.header("idempotency-key").map(idempotency_key).transpose() else {
                continue;
            };
            // A request with a key that is taken gets the recorded answer when its turn comes.
            if key.is_none_or(|key| !OUTCOMES.contains(store, &key) && keys.insert(key))
                && let Some(commit) = parse(&request.body)
            {
                let request = commit.fingerprint(self.scope.context.caller.id);
                waiting.push(Waiting { index, commit, further: Further { request, key } });
            }
        }
        if waiting.is_empty() {
            return run(&Company::of(1));
        }
        let evaluation = run(&Company::with(&waiting)).or_else(|_| run(&Company::with(&[])))?;
        if let Evaluation::Write(writing) = &evaluation
            && let Then::Command(command) = &writing.then
        {
            let served = command.action.further();
            let served = waiting.iter().filter(|one| served.contains(&one.further));
            served.for_each(|one| turns::serve(store, one.index));
        }
        Ok(evaluation)
    }

    /// Returns whether the answer to this request also fits another one.
    fn is_like(&self, other: &HttpRequest) -> bool {
        let HttpRequest { method, path, query, .. } = self.request;
        (method, path, query) == (&other.method, &other.path, &other.query)
            && other.body.len() <= SHORT_BYTES_MAX
    }
}

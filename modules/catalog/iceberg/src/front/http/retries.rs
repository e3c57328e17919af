//! Keeps PyIceberg and DuckDB from repeating a write that has lost a race.
//!
//! After status 409, both put the same files on the new head and commit again, without reading
//! again. So two upserts add one key twice. They take the number of their retries only from the
//! table's properties. A stored 0 would end the retries of all engines, so only the answers to
//! these two clients have it. The host inserts it, because the module sees neither the file in an
//! answer nor the client of a command.
//!
//! A table that has the property keeps its value. One with rebasing keeps the client's retries,
//! because its owner has declared that its appends depend on no read.

use quorate_guest::{Body, Evaluation, Then, Writing, parts};

use super::Call;
use super::routes::{self, Operation};
use crate::format::metadata::PropertyChange;
use crate::format::metadata::properties::{DEFAULT_RETRIES, MERGE_APPENDS, RETRIES};
use crate::prepare::appends::is_merging;
use crate::state::command::{Action, Command};
use crate::state::maintenance::settings::Settings;
use crate::state::model::Kind;

/// The beginnings of the `User-Agent` of the clients that repeat blindly, in lower case.
const AGENTS: [&str; 2] = ["pyiceberg", "duckdb"];

impl Call<'_> {
    /// Lets the table in the answer show no retries, if this client needs that.
    pub(super) fn stop_retries(&self, mut evaluation: Evaluation<Command>) -> Evaluation<Command> {
        let is_stopped = match &mut evaluation {
            Evaluation::Reply(reply)
            | Evaluation::Write(Writing { then: Then::Reply(reply), .. }) => {
                match &mut reply.body {
                    Body::Http(answer) if answer.status < 400 && self.gets_no_retries(&[]) => {
                        for header in answer.headers.iter_mut().filter(|it| it.name == "etag") {
                            header.value = marked(&header.value);
                        }
                        true
                    }
                    _ => false,
                }
            }
            Evaluation::Command(command)
            | Evaluation::Write(Writing { then: Then::Command(command), .. }) => {
                // A staged table needs nothing: no client repeats the commit that creates it.
                match &command.action {
                    Action::Commit(swap) => self.gets_no_retries(&swap.summary.properties),
                    _ => false,
                }
            }
            _ => false,
        };

        if is_stopped {
            let members = format!(r#"{{"{RETRIES}":"0","{DEFAULT_RETRIES}":"true"}}"#);
            parts::answer_defaults(self.scope.store, "metadata/properties", &members);
        }
        evaluation
    }

    /// Returns the `ETag` that this client gets in the place of `etag`.
    pub(super) fn answered_etag(&self, etag: &str) -> String {
        if self.gets_no_retries(&[]) { marked(etag) } else { etag.to_owned() }
    }

    /// Returns whether the answer has a table that must show no retries. `changes` are those that
    /// the request makes to the table's properties.
    fn gets_no_retries(&self, changes: &[PropertyChange]) -> bool {
        let agent = self.request.header("user-agent").unwrap_or_default().to_ascii_lowercase();
        // Nobody writes to a table at a point in time.
        if !AGENTS.iter().any(|name| agent.starts_with(name)) || self.moment.is_some() {
            return false;
        }

        let table = match routes::find(self.request) {
            Ok(Operation::LoadTable | Operation::CommitTable) => self.object(Kind::Table).ok(),
            Ok(Operation::CreateTable | Operation::RegisterTable) => None,
            _ => return false,
        };
        let Ok(place) = self.scope.place(self.warehouse(), &self.levels()) else { return false };
        let store = self.scope.store;
        let around = Settings::of(store, &place.warehouse, &place.namespace);

        let change = changes.iter().find(|change| change.name == MERGE_APPENDS);
        let is_rebased = match (change, table) {
            (Some(PropertyChange { value: Some(value), .. }), _) => {
                value.eq_ignore_ascii_case("true")
            }
            (None, Some(table)) => is_merging(&around.table(store, table.id)),
            _ => is_merging(&around),
        };
        !is_rebased
    }
}

/// Returns the `ETag` of metadata that shows no retries, given that of the stored form.
fn marked(etag: &str) -> String {
    format!("{}-no-retries\"", etag.trim_end_matches('"'))
}

//! The host's part in the answers of a module for applications: the position that each answer
//! carries, and the wait for an index.

use std::time::Duration;

use quorate_wire::{Body, Codec, Failure, HttpAnswer, Reply, errors};
use tokio::time::{Instant, sleep};

use super::Services;
use super::stages::PendingCommand;
use crate::session::{Answer, StatementContext};
use crate::state_machine::{Active, AnsweredCommand, MachineView};
use crate::types::{EventPosition, Lsn};

/// Pause between two looks at an index that a command waits for.
const INDEX_LOOK_INTERVAL: Duration = Duration::from_millis(50);

impl Services {
    /// Adds the position from which a client can follow the events that its answer lacks, unless
    /// the answer has that of its command.
    pub(super) fn add_position(&self, context: &StatementContext, answer: &mut Answer) {
        let Body::Http(http) = &mut answer.reply.body else { return };
        if http.headers.iter().any(|header| header.name == EventPosition::HEADER) {
            return;
        }
        let view = self.cluster.machine().view();
        if view.module(context.module.as_deref()).is_some_and(|it| it.module.api().is_some())
            && let Some(history) = view.cluster()
        {
            let lsn = Lsn(answer.lsn);
            set_position(http, EventPosition::after_entry(history, lsn), lsn);
        }
    }

    /// Adds the position of a command that has just run. The state of its evaluation lacks it.
    pub(super) fn add_position_of(
        &self,
        context: &StatementContext,
        command: &PendingCommand,
        reply: &mut Reply,
        lsn: Lsn,
    ) {
        let machine = self.cluster.machine();
        let view = machine.view();
        let Some(active) = view.module(context.module.as_deref()) else { return };
        let user = context.caller.id;
        add_command_position(&view, active, reply, lsn, |reply| match &command.key {
            // A repetition gets the same position in this way.
            Some(key) => view.index_of_key(&view.description(command.digest)?.name, user, key, lsn),
            None => machine.command_index(&AnsweredCommand::new(
                lsn,
                user,
                &command.payload,
                &reply.pack(),
            )),
        });
    }

    /// Returns whether an index of the chosen module is being built. A read of that index scans its
    /// table meanwhile.
    pub(super) fn builds_index(&self, context: &StatementContext) -> bool {
        self.cluster.machine().view().builds_index(context.module.as_deref())
    }

    /// Waits until the indexes of the chosen module are complete.
    pub(super) async fn wait_for_indexes(&self, context: &StatementContext) -> Result<(), Failure> {
        // The answer must reach the client before its deadline, which says less.
        let now = Instant::now();
        let end = now + context.deadline.saturating_duration_since(now) / 2;
        while self.builds_index(context) {
            if Instant::now() >= end {
                return Err(index_is_missing());
            }
            sleep(INDEX_LOOK_INTERVAL).await;
        }
        Ok(())
    }
}

/// Returns the error for a command that lacks the fuel to scan a table in place of its index.
pub(super) fn index_is_missing() -> Failure {
    let message = "the command needs an index that is still being built; nothing was changed. Try again later";
    Failure::of(errors::BUSY, message)
}

/// Later commands of the same entry can have events. `index` finds the command in its entry.
pub(super) fn add_command_position(
    view: &MachineView,
    active: &Active,
    reply: &mut Reply,
    lsn: Lsn,
    index: impl FnOnce(&Reply) -> Option<u32>,
) {
    if active.module.api().is_none_or(|api| api.topics.is_empty()) {
        return;
    }
    let position = view.position_after_command(lsn, || index(reply).unwrap_or(0));
    if let Body::Http(http) = &mut reply.body {
        set_position(http, position, lsn);
    }
}

fn set_position(answer: &mut HttpAnswer, position: EventPosition, lsn: Lsn) {
    let header = |name: &str, value| quorate_wire::Header { name: name.to_owned(), value };
    answer.headers.push(header(EventPosition::HEADER, position.to_string()));
    answer.headers.push(header(EventPosition::LSN_HEADER, lsn.0.to_string()));
}

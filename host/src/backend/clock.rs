//! Executes `ALTER SYSTEM CONFIRM CLOCK` and `ALTER SYSTEM RESET CLOCK`.

use quorate_wire::{Failure, Reply};

use super::cluster::refused;
use super::{Services, offers};
use crate::contract::ContractStatement;
use crate::session::{Answer, FollowUp, StatementContext};
use crate::types::timekeeping::ClockCommand;

impl Services {
    pub(super) async fn run_clock(
        &self,
        context: StatementContext,
        command: ClockCommand,
    ) -> Result<Answer, Failure> {
        self.barrier.catch_up(context.deadline).await?;
        let resets = command == ClockCommand::Reset;
        if resets && context.module.is_some() {
            let message = "the default module must mend its times too; nothing was changed. Run \
                           the statement in a session that has chosen no module";
            return Err(refused(message.to_owned()));
        }
        let lsn = self.cluster.run_clock(&context.caller, command, context.deadline).await?;
        // A repeated statement finishes the module's part, so that runs also if the time was right.
        let mends = resets && offers(&self.cluster, ContractStatement::MendTimes);
        let follow_up = mends.then(|| FollowUp {
            statement: ContractStatement::MendTimes.to_string(),
            is_after_command: true,
        });
        Ok(Answer { follow_up, ..Answer::new(Reply::done(), lsn.0) })
    }
}

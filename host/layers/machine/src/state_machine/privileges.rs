//! The privileges on the cluster that commands need.
//!
//! A frontend checks a statement before it proposes a command, so that a refusal costs no log
//! entry. `apply` checks the command again with the grants at its LSN, because a `REVOKE` may
//! stand before it in the log. Both use this table, so a change of it changes the outcomes of old
//! entries.

use quorate_sql::SystemPrivilege;
use quorate_wire::access::CallerRights;
use quorate_wire::api::call_of_command;
use quorate_wire::roles::VISITOR;
use quorate_wire::{Api, Description, Failure, errors};

use super::accounts::Accounts;
use super::place::Active;
use super::signature;
use crate::types::{
    BatchedCall, CallBatch, Caller, HostCommand, MembershipChange, ModuleCommand, MoveSource,
    OutboxCommand, PlaceCommand,
};
use crate::wasm::Module;

/// Settings that protect the cluster.
const PROTECTING: [&str; 2] = [signature::TRUSTED_KEYS, signature::REQUIRE];

/// The access that a command of the host needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// All of these privileges on the cluster.
    All(&'static [SystemPrivilege]),
    /// Only background tasks and tools of the host may run the command.
    Host,
    /// The access depends on the accounts that the command names.
    Accounts,
}

/// Returns the access that a command needs.
pub fn needed(command: &HostCommand) -> Access {
    match command {
        HostCommand::Alter(
            MembershipChange::Join { .. }
            | MembershipChange::JoinWithToken { .. }
            | MembershipChange::Replace { .. }
            | MembershipChange::Move { source: MoveSource::Frontend | MoveSource::Witness, .. },
        ) => Access::Host,
        HostCommand::Alter(
            MembershipChange::Add(_)
            | MembershipChange::AddWithToken { .. }
            | MembershipChange::Drop { .. }
            | MembershipChange::Move { source: MoveSource::Administrator, .. }
            | MembershipChange::ChangeRole { .. },
        )
        | HostCommand::ChangeEpoch { .. } => Access::All(&[SystemPrivilege::Node]),
        HostCommand::Set(settings) => {
            let protects = |(name, _): &(String, String)| PROTECTING.contains(&name.as_str());
            match (settings.iter().any(protects), settings.iter().all(protects)) {
                (false, _) => Access::All(&[SystemPrivilege::Operate]),
                (true, true) => Access::All(&[SystemPrivilege::Security]),
                (true, false) => {
                    Access::All(&[SystemPrivilege::Operate, SystemPrivilege::Security])
                }
            }
        }
        HostCommand::PutModuleChunk { .. }
        | HostCommand::InstallModule { .. }
        | HostCommand::ModuleCommand(
            ModuleCommand::Activate(_)
            | ModuleCommand::CancelScheduled
            | ModuleCommand::Retire { .. }
            | ModuleCommand::Purge { .. }
            | ModuleCommand::Deactivate { .. }
            | ModuleCommand::DeactivateVersion { .. },
        )
        | HostCommand::Beside {
            command: PlaceCommand::Activate(_) | PlaceCommand::CancelScheduled,
            ..
        } => Access::All(&[SystemPrivilege::Plugin]),
        HostCommand::Account(_) => Access::Accounts,
        HostCommand::Outbox(
            OutboxCommand::End { .. }
            | OutboxCommand::Resume
            | OutboxCommand::HoldJobs
            | OutboxCommand::ResumeJobs,
        ) => Access::All(&[SystemPrivilege::Operate]),
        HostCommand::Outbox(
            OutboxCommand::Claim { .. }
            | OutboxCommand::Finish { .. }
            | OutboxCommand::Deliver { .. },
        ) => Access::Host,
        HostCommand::Found { .. }
        | HostCommand::Recover { .. }
        | HostCommand::AnnounceFrontend { .. }
        | HostCommand::AnnounceEpochs { .. }
        | HostCommand::AcknowledgeModule { .. }
        | HostCommand::MarkShipped { .. }
        | HostCommand::ModuleCommand(
            ModuleCommand::RunScheduled { .. } | ModuleCommand::PurgeStep { .. },
        )
        | HostCommand::MigrateStep { .. }
        | HostCommand::RunJob(_)
        | HostCommand::Beside {
            command:
                PlaceCommand::RunScheduled { .. }
                | PlaceCommand::MigrateStep { .. }
                | PlaceCommand::RunJob(_),
            ..
        } => Access::Host,
    }
}

/// Checks that a caller has one of several privileges on the cluster.
///
/// # Errors
/// 5203 with the names of the privileges.
pub fn require(
    accounts: &Accounts,
    caller: &Caller,
    one_of: &[SystemPrivilege],
) -> Result<(), Failure> {
    if one_of.iter().any(|privilege| accounts.may(caller, *privilege)) {
        return Ok(());
    }
    let names: Vec<_> = one_of.iter().map(|privilege| privilege.keyword()).collect();
    Err(accounts.denied(caller, &names.join(" OR "), "SYSTEM"))
}

/// Checks that a caller may use a module. Modules that guard their objects themselves are open to
/// all users, but not to visitors.
///
/// # Errors
/// 5203 without the privilege `USE MODULE`, on the cluster or on this module. 1045 for a visitor.
pub fn check_module(
    accounts: &Accounts,
    caller: &Caller,
    module: &Description,
) -> Result<(), Failure> {
    check_login(caller)?;
    if module.guarded || accounts.may_use(caller, &module.name) {
        return Ok(());
    }
    require(accounts, caller, &[SystemPrivilege::UseModule])
}

/// Works as [`check_module`]. The refusal names a module that is active beside the default one.
///
/// # Errors
/// As [`check_module`].
pub fn check_active(accounts: &Accounts, caller: &Caller, active: &Active) -> Result<(), Failure> {
    check_login(caller)?;
    check_module(accounts, caller, active.module.description()).map_err(|refusal| {
        let Some(name) = active.place() else { return refusal };
        accounts.denied(caller, SystemPrivilege::UseModule.keyword(), &format!("MODULE {name}"))
    })
}

/// Refuses a visitor, in words that say nothing about what it has asked for.
///
/// # Errors
/// 1045 for a visitor.
pub fn check_login(caller: &Caller) -> Result<(), Failure> {
    if caller.id == VISITOR {
        return Err(Failure::of(errors::ACCESS_DENIED, "Access denied: this needs a login"));
    }
    Ok(())
}

/// The marks by which a service says who may make each of its calls. They need level 10.
#[derive(Clone, Copy)]
pub struct CallMarks<'a> {
    /// The name of the service.
    pub module: &'a str,
    /// The interface that has the marks.
    pub api: &'a Api,
}

impl<'a> CallMarks<'a> {
    /// Returns `None` for a module without any mark. [`check_module`] decides on all its calls.
    pub fn of(module: &'a Module) -> Option<Self> {
        let api: &Api = module.api().filter(|api| !api.access.is_empty())?;
        Some(Self { module: &module.description().name, api })
    }

    /// Checks that a caller may make a call. The caller must be [current](Accounts::current).
    ///
    /// # Errors
    /// 1045 if the call needs a login, and 5203 if it needs a role or `USE MODULE`.
    pub fn check(self, accounts: &Accounts, caller: &Caller, call: &str) -> Result<(), Failure> {
        let rights = CallerRights {
            id: caller.id,
            roles: &caller.roles,
            may_use_module: accounts.may_use(caller, self.module)
                || accounts.may(caller, SystemPrivilege::UseModule),
            find_role: &|name| accounts.find_role(name),
        };
        self.api.check_access(call, rights, false)
    }

    /// Returns whether a caller may make any of the marked calls.
    pub fn admit_any(self, accounts: &Accounts, caller: &Caller) -> bool {
        self.api.has_public_calls()
            || self.api.access.keys().any(|call| self.check(accounts, caller, call).is_ok())
    }

    /// Checks each call that a logged command makes.
    ///
    /// # Errors
    /// The first refusal of [`check`](Self::check).
    pub(super) fn check_command(
        self,
        accounts: &Accounts,
        caller: &Caller,
        (payload, batch): (&[u8], Option<&CallBatch>),
    ) -> Result<(), Failure> {
        let check = |payload: &[u8]| match call_of_command(payload) {
            Some(call) => self.check(accounts, caller, &call),
            // Only the frontend knew which call a module without the SDK's commands has answered.
            None if self.admit_any(accounts, caller) => Ok(()),
            None => self.check(accounts, caller, ""),
        };
        let Some(batch) = batch else { return check(payload) };
        batch.calls.iter().try_for_each(|call| match call {
            BatchedCall::Command(payload) => check(payload),
            BatchedCall::Refused(_) => Ok(()),
        })
    }
}

#[cfg(test)]
mod tests {
    use quorate_wire::Codec;

    use super::*;
    use crate::types::{Level, NodeId, Ports};

    fn set(names: &[&str]) -> HostCommand {
        HostCommand::Set(names.iter().map(|name| ((*name).to_owned(), String::new())).collect())
    }

    #[test]
    fn settings_that_protect_the_cluster_need_a_privilege_of_their_own() {
        use SystemPrivilege::{Operate, Security};
        let cases: [(&[&str], &'static [SystemPrivilege]); 4] = [
            (&["global_query_timeout"], &[Operate]),
            (&["module_trusted_keys", "require_module_signatures"], &[Security]),
            (&["sys_log_level", "module_trusted_keys"], &[Operate, Security]),
            (&[], &[Operate]),
        ];
        for (names, privileges) in cases {
            assert_eq!(needed(&set(names)), Access::All(privileges), "{names:?}");
        }
    }

    #[test]
    fn a_caller_needs_one_of_the_privileges() {
        let accounts = Accounts::default();
        let allowed = [SystemPrivilege::Operate, SystemPrivilege::Node];
        assert!(require(&accounts, &Caller::root(), &allowed).is_ok());
        let stranger = Caller { id: 7, name: "jack".into(), roles: vec![1], ..Caller::NOBODY };
        let refusal = require(&accounts, &stranger, &allowed).expect_err("there is no such user");
        assert!(errors::DENIED.is(&refusal), "{refusal}");
        assert!(
            refusal.message.contains("the OPERATE OR NODE privilege(s) on SYSTEM"),
            "{refusal}"
        );
    }

    #[test]
    fn a_module_without_grants_needs_a_privilege() {
        let accounts = Accounts::default();
        let stranger = Caller { id: 7, name: "jack".into(), roles: vec![1], ..Caller::NOBODY };
        let open = Description::new("kv", "1.0.0", 1);
        let refusal = check_module(&accounts, &stranger, &open).expect_err("it guards nothing");
        assert!(refusal.message.contains("the USE MODULE privilege(s)"), "{refusal}");
        assert!(check_module(&accounts, &Caller::root(), &open).is_ok());
        assert!(check_module(&accounts, &Caller::HOST, &open).is_ok());
        let guarded = Description { guarded: true, ..open };
        assert!(check_module(&accounts, &stranger, &guarded).is_ok());
    }

    #[test]
    fn a_guarded_module_does_not_admit_a_visitor() {
        let visitor = Caller { id: VISITOR, ..Caller::NOBODY };
        let guarded = Description { guarded: true, ..Description::new("kv", "1.0.0", 1) };
        let refusal = check_module(&Accounts::default(), &visitor, &guarded);
        assert_eq!(refusal.map_err(|failure| failure.code), Err(1045));
    }

    #[test]
    fn a_logged_command_needs_the_access_of_each_call_that_it_names() {
        let mut api = Api::default();
        api.access.insert("a".to_owned(), quorate_wire::access::Access::Public);
        let (marks, accounts) = (CallMarks { module: "shop", api: &api }, Accounts::default());
        let visitor = Caller { id: VISITOR, ..Caller::NOBODY };
        let command = |name: u8| vec![200, 1, name];
        let batch = |names: &[u8]| {
            let calls = names.iter().map(|name| BatchedCall::Command(command(*name).into()));
            CallBatch::unpack(&(false, calls.collect::<Vec<_>>()).pack()).expect("it is a batch")
        };
        let admits = |payload: &[u8], batch: Option<&CallBatch>| {
            marks.check_command(&accounts, &visitor, (payload, batch)).is_ok()
        };
        assert!(admits(&command(b'a'), None) && admits(&[], Some(&batch(b"aa"))));
        assert!(!admits(&command(b'b'), None) && !admits(&[], Some(&batch(b"ab"))));
    }

    #[test]
    fn no_user_can_speak_for_a_frontend() {
        let ports = Ports { query: 1, rpc: 2, http: 3 };
        let announced =
            HostCommand::AnnounceFrontend { node: NodeId(1), ports, version: String::new() };
        assert_eq!(needed(&announced), Access::Host);
        let change = HostCommand::ChangeEpoch { from: Level(1), to: Level(2) };
        assert_eq!(needed(&change), Access::All(&[SystemPrivilege::Node]));
    }
}

//! Statements that manage the frontends.

use crate::ast::{Property, ShowFilter};

/// Changes or shows the frontends and their configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterStatement {
    /// `ALTER SYSTEM ADD FOLLOWER | OBSERVER "host:port" [, ..]`.
    AddFrontends {
        /// The kind of the new frontends.
        kind: FrontendKind,
        /// The addresses `host:edit_log_port` as written, at least one.
        addresses: Vec<String>,
        /// `FORCE`: adds the frontends even if a host name does not resolve.
        force: bool,
    },
    /// `ALTER SYSTEM DROP FOLLOWER | OBSERVER "host:port" [, ..] [FORCE]`.
    DropFrontends {
        /// The kind that the frontends must have.
        kind: FrontendKind,
        /// The addresses `host:edit_log_port` as written, at least one.
        addresses: Vec<String>,
        /// `FORCE`: drops the frontends even if a majority would be lost.
        force: bool,
    },
    /// `ALTER SYSTEM MODIFY FRONTEND HOST "from" TO "to"`.
    ModifyFrontendHost {
        /// The registered host, or `host:port`.
        from: String,
        /// The new host, or `host:port`.
        to: String,
    },
    /// `ALTER SYSTEM MODIFY FRONTEND "host:port" TO FOLLOWER | OBSERVER [FORCE]`: the frontend
    /// keeps its data and changes its role.
    ModifyFrontendKind {
        /// The address `host:edit_log_port` as written.
        address: String,
        /// The new kind.
        kind: FrontendKind,
        /// `FORCE`: changes the role even if a majority would be lost.
        force: bool,
    },
    /// `ALTER SYSTEM TRANSFER LEADER TO "host:port" [FORCE]`.
    TransferLeader {
        /// The address `host:edit_log_port` of the new leader.
        to: String,
        /// `FORCE`: starts the transfer even if another one is running or the new leader seems
        /// unfit, for example because its disk is full.
        force: bool,
    },
    /// `ALTER SYSTEM TAKE OVER WAREHOUSE 'url'`: makes this cluster the owner of a folder with
    /// documents that another cluster, or an earlier generation, has written to.
    TakeOverWarehouse(String),
    /// `ALTER SYSTEM CREATE IMAGE`: the frontend that serves the client takes a Raft snapshot.
    CreateImage,
    /// `ALTER SYSTEM SET LEVEL n`: raises the level, which says which commands, rows and rules are
    /// in force.
    SetLevel(u32),
    /// Aborts a committed command that no frontend can apply.
    AbortCommand(AbortStatement),
    /// `ALTER SYSTEM CONFIRM CLOCK`: the time has leapt, and is right.
    ConfirmClock,
    /// `ALTER SYSTEM RESET CLOCK`: the cluster's time is ahead, and goes back to that of the
    /// clocks.
    ResetClock,
    /// `ALTER SYSTEM RESUME OUTBOXES`: requests of modules leave again after a restore.
    ResumeOutboxes,
    /// `ALTER SYSTEM RESUME JOBS`: jobs run again after a restore that has held them.
    ResumeJobs,
    /// `ALTER SYSTEM END REQUEST 'id'`: a waiting request of a module gets the answer `Unknown`.
    EndRequest(String),
    /// `SHOW FRONTENDS`.
    ShowFrontends,
    /// `SHOW PROC 'path'`.
    ShowProc(String),
    /// `ADMIN SHOW FRONTEND CONFIG [LIKE ..]`.
    ShowConfig(Option<ShowFilter>),
    /// `ADMIN SET FRONTEND CONFIG ("key" = "value", ..)`.
    SetConfig(Vec<Property>),
}

/// `ALTER SYSTEM ABORT COMMAND AT LSN n [AND {ROLLBACK | DEACTIVATE} MODULE] [FORCE]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortStatement {
    /// The LSN of the entry with the command.
    pub lsn: u64,
    /// The way in which the command's module is taken out of service.
    pub remedy: Option<ModuleRemedy>,
    /// True for `FORCE`.
    pub force: bool,
}

/// The way in which an abort takes the module of its command out of service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ModuleRemedy {
    /// `AND ROLLBACK MODULE`.
    Rollback,
    /// `AND DEACTIVATE MODULE`.
    Deactivate,
}

keywords! {
    /// The registered kind of a frontend.
    FrontendKind {
        /// Votes, and can become leader.
        Follower = "FOLLOWER",
        /// Serves reads, but never votes.
        Observer = "OBSERVER",
    }
}

//! Statements that install, activate and retire modules.

use std::fmt;

/// Changes or shows the installed modules and the active one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ModuleStatement {
    /// `INSTALL MODULE FROM 'file' [SIGNED BY 'file']`.
    Install {
        /// The path of the file on the frontend that serves the client.
        file: String,
        /// The path of the signature file. `None` means the module file's path with `.minisig`
        /// appended, if that file exists.
        signature: Option<String>,
    },
    /// `SHOW MODULES`.
    List,
    /// `SHOW MODULE 'name@version'`.
    Show(ModuleVersion),
    /// `SHOW MODULE HISTORY`.
    History,
    /// `CHECK MODULE 'name@version' [BESIDE] [LIMIT n]`.
    Check {
        /// The installed module.
        module: ModuleVersion,
        /// `BESIDE`: tests the module within the limits of one beside the default module.
        beside: bool,
        /// The module is tested with this number of the newest log entries. `None` means the host's
        /// default.
        limit: Option<u64>,
    },
    /// `ACTIVATE MODULE 'name@version' [BESIDE] [FROM 'name@version' | FROM NONE] [FORCE | QUORUM]
    /// [AT LSN n | AFTER n SECONDS] [BREAKING 'token']`.
    Activate(ActivateModule),
    /// `ROLLBACK MODULE ['name'] [FROM 'name@version'] [TO 'name@version'] [FORCE | QUORUM]`:
    /// activates the previous module.
    Rollback(RollbackModule),
    /// `EXPLAIN ACTIVATE MODULE ..`: shows what the activation would do.
    ExplainActivate(ActivateModule),
    /// `EXPLAIN ROLLBACK MODULE ..`: shows what the rollback would do.
    ExplainRollback(RollbackModule),
    /// `CANCEL MODULE ACTIVATION`: cancels the scheduled activation of a default module.
    Cancel,
    /// `CANCEL MODULE ACTIVATION 'name'`: cancels the scheduled activation of this module.
    CancelOf(String),
    /// `DEACTIVATE MODULE 'name' [FROM 'name@version']`: ends the service of a module beside the
    /// default one.
    Deactivate {
        /// The name of the module.
        name: String,
        /// The version that must be active now; `None` allows any.
        from: Option<ModuleVersion>,
    },
    /// `RETIRE MODULE 'name@version'`: removes the module's file.
    Retire(ModuleVersion),
    /// `PURGE MODULE 'name'`: removes the rows of a module whose versions are all retired.
    Purge(String),
}

/// The request of an activation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActivateModule {
    /// The installed module.
    pub module: ModuleVersion,
    /// `BESIDE`: the default module stays active.
    pub beside: bool,
    /// The module that must be active now; `None` allows any.
    pub from: Option<ModuleFrom>,
    /// The frontends that must have reported that they can run the module.
    pub gate: ModuleGate,
    /// The time at which the activation takes effect.
    pub time: ModuleTime,
    /// `BREAKING 'token'`: confirms that the client knows which features the new module lacks.
    pub breaking: Option<String>,
}

/// The request of a rollback.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RollbackModule {
    /// The name of the active module; `None` means the default one.
    pub name: Option<String>,
    /// The module that must be active now; `None` allows any.
    pub from: Option<ModuleFrom>,
    /// The module that must be the previous one; `None` allows any.
    pub to: Option<ModuleVersion>,
    /// The frontends that must have reported that they can run the previous module.
    pub gate: ModuleGate,
}

/// The condition on the currently active module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ModuleFrom {
    /// `FROM NONE`: no module may be active.
    Nothing,
    /// `FROM 'name@version'`: this module must be active.
    Module(ModuleVersion),
}

/// The frontends that must have reported that they can run a module before it is activated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ModuleGate {
    /// All voters.
    #[default]
    All,
    /// `QUORUM`: a majority of the voters.
    Quorum,
    /// `FORCE`: one frontend suffices, which need not be a voter.
    Force,
}

/// The time at which an activation takes effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ModuleTime {
    /// Immediately.
    #[default]
    Now,
    /// `AT LSN n`: before the first batch of commands at or after that LSN.
    AtLsn(u64),
    /// `AFTER n SECONDS`, `MINUTES` or `HOURS`: after this number of seconds.
    After(u64),
}

/// A module's name and version, written `name@version`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ModuleVersion {
    /// The module's name, without `@`.
    pub name: String,
    /// The module's version.
    pub version: String,
}

impl fmt::Display for ModuleVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.name, self.version)
    }
}

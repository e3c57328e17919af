//! The exit codes of the program.
//!
//! | code | means | a supervisor should |
//! |---|---|---|
//! | 0 | done, or stopped when asked to | leave it |
//! | 1 | failed, also for a cause that can pass by itself (see `restart`) | start it again |
//! | 2 | wrong usage, configuration, port or data directory | leave it: it needs an operator |
//! | 3 | no frontend reachable | try again |
//! | 4 | `status`: the cluster serves, but has a problem. `doctor`, `verify`: something was left out. A dry run has a finding. `diff --exit-code`: there are differences | tell an operator |
//! | 5 | `status`: no leader with a majority | tell an operator |
//! | 6 | `status --can-stop`: the frontends may not be stopped now | try again |
//! | 65 | data on disk is damaged or incomplete, or the state is quarantined, and the frontend cannot heal | leave it: it needs an operator |
//! | 66 | the frontend was dropped, or belongs to an old generation of the cluster | leave it |
//! | 74 | a write, a read or an fsync failed | start it again once the disk works |
//! | 75 | the disk is full | start it again, with pauses |
//!
//! Codes from 65 on follow `sysexits.h`: `EX_DATAERR`, `EX_NOINPUT`, `EX_IOERR` and `EX_TEMPFAIL`.

use std::io::Write;

use quorate::server::RequiredAction;

pub const DONE: u8 = 0;
pub const FAILED: u8 = 1;
pub const USAGE: u8 = 2;
pub const UNREACHABLE: u8 = 3;
pub const DEGRADED: u8 = 4;
pub const LEFT_OUT: u8 = 4;
pub const NOT_CLEAN: u8 = 4;
pub const NO_MAJORITY: u8 = 5;
pub const MAY_NOT_STOP: u8 = 6;
pub const DAMAGE: u8 = 65;
pub const EXPELLED: u8 = 66;
pub const DISK: u8 = 74;
pub const FULL: u8 = 75;
/// Ends no process: `quorate start` runs the program again instead.
pub const RESTART: u8 = u8::MAX;

/// Returns the exit code of a frontend that ended because of an error.
pub fn code(ending: RequiredAction) -> u8 {
    match ending {
        RequiredAction::Usage => USAGE,
        RequiredAction::Damage => DAMAGE,
        RequiredAction::Restart => RESTART,
        RequiredAction::Expelled => EXPELLED,
        RequiredAction::Disk => DISK,
        RequiredAction::Full => FULL,
        RequiredAction::Failed => FAILED,
    }
}

/// Ends the process without exit handlers and destructors of static data. A thread may still hang
/// inside RocksDB, for example because a disk does not answer, and RocksDB aborts the process if
/// its destructors have run by then.
///
/// The handlers run only in the training of `xtask/pgo.sh`: one of them writes the counts.
pub fn end(code: u8) -> ! {
    let _ = std::io::stdout().flush();
    if code == DONE && std::env::var_os("LLVM_PROFILE_FILE").is_some() {
        std::process::exit(code.into());
    }
    signal_hook::low_level::exit(code.into())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    #[test]
    fn systemd_leaves_alone_whatever_the_table_says_to_leave_alone() {
        let rows = include_str!("exit.rs").lines().filter_map(|line| line.strip_prefix("//! | "));
        let left = rows.filter(|row| row.contains("| leave it"));
        let left = left.map(|row| row.split(' ').next().unwrap());
        // systemd restarts the frontend only after a failure, so code 0 need not be listed.
        let left: Vec<_> = left.filter(|code| *code != super::DONE.to_string()).collect();
        let unit = include_str!("../../../conf/quorate.service");
        let listed = unit.lines().find_map(|line| line.strip_prefix("RestartPreventExitStatus="));
        assert_eq!(listed.unwrap().split(' ').collect::<Vec<_>>(), left);
        assert!(unit.contains("\nRestart=on-failure\n"));

        // systemd gives up after five starts by default, and knows this key only in `[Unit]`.
        let (of_unit, _) = unit.split_once("\n[Service]\n").unwrap();
        assert!(of_unit.contains("\nStartLimitIntervalSec=0\n"));
    }
}

//! The program `quorate`, run as a command.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use quorate::compile_cache;
use rustix::process::{Pid, Signal, kill_process};

/// Names another program to run, for example that of `make package`.
const PROGRAM: &str = "QUORATE_PROGRAM";

/// Returns the path of the program `quorate`.
///
/// # Panics
/// If the program was not built.
pub fn binary() -> PathBuf {
    if let Some(program) = std::env::var_os(PROGRAM) {
        return program.into();
    }
    let test = std::env::current_exe().expect("a running test has a path");
    // Tests are in `build/PACKAGE/HASH/out` beside the program, and the benchmark is in its folder.
    let near = test.ancestors().skip(1).take(5).map(|folder| folder.join("quorate"));
    let found = near.into_iter().find(|binary| binary.is_file());
    found.expect("the program is built: `cargo build -p quorate`")
}

/// Returns the folder in which frontends share compiled modules. A copy of the program must get it
/// in the environment variable [`compile_cache::COMPILED_MODULES`].
///
/// # Panics
/// If the program was not built.
pub fn compiled_modules() -> PathBuf {
    binary().with_file_name(compile_cache::COMPILED_FOLDER)
}

/// Runs `quorate` with these arguments until it ends.
///
/// # Panics
/// If the program cannot be started.
pub fn run_program(arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Ended {
    Ended::of(Command::new(binary()).args(arguments))
}

/// Sends a signal to a process.
///
/// # Panics
/// If the process does not run.
pub fn send_signal(process: u32, signal: Signal) {
    let pid = i32::try_from(process).ok().and_then(Pid::from_raw).expect("a process id");
    kill_process(pid, signal).expect("the process runs");
}

/// The exit code and the output of a command.
#[derive(Debug)]
pub struct Ended {
    /// The exit code. `None` if a signal ended the process.
    pub code: Option<i32>,
    /// The standard output.
    pub out: String,
    /// The standard error.
    pub err: String,
}

impl Ended {
    /// Runs a command until it ends.
    ///
    /// # Panics
    /// If the command cannot be started.
    pub fn of(command: &mut Command) -> Self {
        // A daemon must not inherit the pipes of its caller: reading them would never end.
        let output = command.stdin(Stdio::null()).output();
        let output = output.unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Self { code: output.status.code(), out: text(&output.stdout), err: text(&output.stderr) }
    }

    /// Checks the exit code, and that the standard output or the standard error contains each of
    /// `texts`. Returns the standard output.
    ///
    /// # Panics
    /// If the exit code is another one, or a text is missing.
    #[track_caller]
    pub fn expect(self, code: i32, texts: &[&str]) -> String {
        assert_eq!(self.code, Some(code), "{}{}", self.out, self.err);
        for text in texts {
            let is_printed = self.out.contains(text) || self.err.contains(text);
            assert!(is_printed, "'{text}' is not in: {}{}", self.out, self.err);
        }
        self.out
    }
}

/// Returns the path that `xtask/setup.sh` prints for one part.
///
/// # Panics
/// If the part cannot be installed.
pub fn set_up(part: &str) -> PathBuf {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    Ended::of(setup.arg(part)).expect(0, &[]).trim().into()
}

//! Runs modules and rules with code from `wasm-smith` on all engines. Each is refused everywhere, or
//! gives the same outcomes, writes and fuel everywhere, in a time that its fuel bounds.
//!
//! `QUORATE_FUZZ_SECONDS` makes the test go on for a time, and `QUORATE_FUZZ_SEED` sets its first
//! seed. `make fuzz` sets both.
#![allow(clippy::unwrap_used)]

mod wrapper;

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_wire::Limits;

use self::wrapper::Kind;
use super::engines::{CODEGENS, judge, runtime_of};
use crate::types::{Level, Outcome};
use crate::wasm::testing::{PREFIX, context, description};
use crate::wasm::{
    CompilePriority, EntryRun, LoadError, Module, Overlay, Runtime, Verdict, thread_time,
};

/// The number of seeds of the short form.
const SEEDS: u64 = 30;
/// The fuel of each call.
const FUEL: u64 = 400_000;
/// The processor time of each call. The interpreter needs a hundredth of it for [`FUEL`].
const CALL_TIME_MAX: Duration = Duration::from_secs(2);
/// The number of calls of each file.
const CALLS: u8 = 12;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

/// The features beyond the list. Every third seed may use one of them.
const BEYOND: [&str; 10] = [
    "gc",
    "exceptions",
    "externref",
    "tail-call",
    "threads",
    "memory64",
    "relaxed-simd",
    "wide-arithmetic",
    "multi-memory",
    "custom-page-sizes",
];

/// The number of files and calls that have ended in each way.
type Tally = BTreeMap<&'static str, u64>;

fn number_in(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} must be a number, not '{text}'")))
}

/// Builds `tests/smith`, as `make compile-tests` does, and returns the program.
fn generator() -> PathBuf {
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    let folder = xtask::workspace().join(target).join("smith");
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--locked", "--quiet", "-p", "quorate-smith", "--features", "generate"]);
    let status = cargo.arg("--target-dir").arg(&folder).current_dir(xtask::workspace()).status();
    assert!(status.unwrap().success(), "cannot build tests/smith");
    folder.join("debug/quorate-smith")
}

fn generate(generator: &Path, seed: u64, kind: Kind, feature: Option<&str>) -> Vec<u8> {
    let mut command = Command::new(generator);
    command.arg(seed.to_string()).args(feature).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(&kind.imports()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "the generator has failed");
    output.stdout
}

fn timed<T>(call: impl FnOnce() -> T) -> T {
    let began = thread_time();
    let result = call();
    let time = thread_time() - began;
    assert!(time < CALL_TIME_MAX, "{FUEL} units of fuel took {time:?}");
    result
}

/// Calls a module or a rule, and returns all that could reach the state. A fault panics.
fn observe(module: &Arc<Module>, kind: Kind, tally: &mut Tally) -> Vec<String> {
    let mut count = |ending| *tally.entry(ending).or_default() += 1;
    let mut seen = Vec::new();
    if kind == Kind::Rule {
        for call in 0..CALLS {
            let judged = timed(|| judge(module, &char::from(call).to_string(), FUEL)).unwrap();
            count(if matches!(judged.0, Verdict::Failed(_)) {
                "calls ended"
            } else {
                "calls done"
            });
            seen.push(format!("{judged:?}"));
        }
        return seen;
    }

    let limits = Limits { fuel: FUEL, ..description().limits };
    // The commands of a module beside the default one share their fuel, so its rest is an outcome.
    let mut run = EntryRun::new(module, limits, PREFIX.into()).with_fuel(FUEL * u64::from(CALLS));
    let mut overlay = Overlay::default();
    for call in 0..CALLS {
        let (outcome, effects) = timed(|| run.apply(&mut overlay, context(), &[call])).unwrap();
        count(if matches!(outcome, Outcome::Applied(_)) { "calls done" } else { "calls ended" });
        seen.push(format!("{outcome:?} {effects:?} with {} left", run.fuel_left()));
    }
    seen.push(format!("{:?}", overlay.into_writes()));
    seen
}

fn try_seed(generator: &Path, runtimes: &[Runtime; 3], seed: u64, tally: &mut Tally) {
    // A rule is compiled much sooner, but only a module has imports.
    let kind = if seed % 4 == 1 { Kind::Module } else { Kind::Rule };
    let feature = seed.is_multiple_of(3).then(|| BEYOND[(seed / 3) as usize % BEYOND.len()]);
    let file = kind.wrap(&generate(generator, seed, kind, feature));
    let listed = runtimes[0].check_features(&file);
    assert!(listed.is_ok() || feature.is_some(), "the list refuses an allowed file: {listed:?}");

    // A file beyond the list may have been installed by an earlier release, so it is run too.
    let seen = runtimes.each_ref().map(|runtime| {
        match runtime.load_in(Level::NEWEST, &file, CompilePriority::Normal) {
            Ok(module) => {
                if module.check_frames().is_err() {
                    *tally.entry("builds with large frames").or_default() += 1;
                }
                Ok(observe(&module, kind, tally))
            }
            Err(LoadError::Fault(fault)) => panic!("loading is a fault: {fault}"),
            Err(refusal) => Err(refusal),
        }
    });
    for (codegen, other) in CODEGENS.iter().zip(&seen).skip(1) {
        match (&seen[0], other) {
            (Ok(native), Ok(other)) => {
                for (call, (native, other)) in native.iter().zip(other).enumerate() {
                    assert_eq!(native, other, "{codegen:?} differs in call {call} of a {kind:?}");
                }
            }
            (Err(_), Err(_)) => {}
            (native, other) => panic!("{native:?}, but {codegen:?} has {other:?}"),
        }
    }

    let ending = match (&listed, &seen[0]) {
        (Ok(()), Ok(_)) => "files run",
        (Ok(()), Err(_)) => "files that do not load",
        (Err(_), Ok(_)) => "files beyond the list, run as installed ones",
        (Err(_), Err(_)) => "files beyond the list",
    };
    *tally.entry(ending).or_default() += 1;
}

#[test]
fn generated_code_is_refused_or_has_one_outcome_on_all_engines() {
    let first = number_in("QUORATE_FUZZ_SEED").unwrap_or_default();
    let duration = number_in("QUORATE_FUZZ_SECONDS").map(Duration::from_secs);
    let (generator, runtimes) = (generator(), CODEGENS.map(runtime_of));
    let (began, mut reported) = (Instant::now(), Instant::now());
    let (mut tally, mut failed) = (Tally::new(), Vec::new());

    let mut seed = first;
    while duration.map_or(seed < first + SEEDS, |duration| began.elapsed() < duration) {
        // The name of the thread tells the seed, also if the process aborts.
        let thread = std::thread::Builder::new().name(format!("seed {seed}"));
        let result = std::thread::scope(|scope| {
            let attempt = || try_seed(&generator, &runtimes, seed, &mut tally);
            thread.spawn_scoped(scope, attempt).unwrap().join()
        });
        if result.is_err() {
            failed.push(seed);
        }
        seed += 1;
        if reported.elapsed() >= PROGRESS_INTERVAL {
            eprintln!("seeds {first}..{seed}: {} failed, {tally:?}", failed.len());
            reported = Instant::now();
        }
    }
    eprintln!("seeds {first}..{seed}: {} failed, {tally:?}", failed.len());
    assert_eq!(failed, [0; 0], "QUORATE_FUZZ_SEED begins with one of these seeds");

    if duration.is_none() {
        // The generator must not drift to files that show nothing.
        let count = |ending| tally.get(ending).copied().unwrap_or_default();
        assert!(count("files run") >= SEEDS / 3 && count("files beyond the list") > 0, "{tally:?}");
        assert!(count("calls done") >= SEEDS && count("calls ended") >= SEEDS, "{tally:?}");
    }
}

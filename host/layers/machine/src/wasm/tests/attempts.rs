//! Tests of modules whose compilation ends the process.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::wasm::testing::{guest, runtime};
use crate::wasm::{LoadError, Runtime};

/// Returns the files in a directory that have this extension.
fn files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.extension().is_some_and(|found| found == extension)).collect()
}

/// Returns the runtime of a process whose predecessor ended while it compiled these modules.
fn after_a_crash(directory: &Path, artefacts: &[PathBuf]) -> Runtime {
    for artefact in artefacts {
        fs::write(artefact.with_extension("compiling"), "").unwrap();
    }
    let runtime = runtime().with_artefact_directory(directory);
    runtime.count_ended_compilations();
    assert_eq!(files(directory, "compiling"), Vec::<PathBuf>::new());
    runtime
}

#[test]
fn a_module_whose_compilation_ends_the_process_is_refused_after_some_times() {
    let directory = tempfile::tempdir().unwrap();
    runtime().with_artefact_directory(directory.path()).load(&guest()).unwrap();
    // Nothing but the compiled module is left of a compilation that came to its end.
    let artefacts = files(directory.path(), "module");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), artefacts.len());
    artefacts.iter().for_each(|path| fs::remove_file(path).unwrap());

    for _ in 0..2 {
        after_a_crash(directory.path(), &artefacts);
    }
    let refused = after_a_crash(directory.path(), &artefacts).load(&guest()).err().unwrap();
    let LoadError::EndsProcess { times, count } = &refused else { panic!("{refused}") };
    assert_eq!(*times, 3);
    assert!(refused.to_string().contains("memory"), "{refused}");
    assert_eq!(files(directory.path(), "module"), Vec::<PathBuf>::new());

    // The message says which file to delete.
    fs::remove_file(count).unwrap();
    files(directory.path(), "ended").iter().for_each(|path| fs::remove_file(path).unwrap());
    runtime().with_artefact_directory(directory.path()).load(&guest()).unwrap();
}

#[test]
fn a_refused_module_is_compiled_again_after_a_pause_that_grows_with_each_end() {
    let (minute, now) = (Duration::from_mins(1), SystemTime::now());
    for (ends, counted_at, refusal) in [
        (3, now - minute, None),
        (5, now - minute, Some("a pause of 160 s")),
        (5, now - 3 * minute, None),
        (40, now - 600 * minute, Some("a pause of 86400 s")),
        // The clock was set back.
        (40, now + 600 * minute, None),
    ] {
        let directory = tempfile::tempdir().unwrap();
        runtime().with_artefact_directory(directory.path()).load(&guest()).unwrap();
        for artefact in files(directory.path(), "module") {
            fs::remove_file(&artefact).unwrap();
            let count = artefact.with_extension("ended");
            fs::write(&count, ends.to_string()).unwrap();
            fs::File::open(count).unwrap().set_modified(counted_at).unwrap();
        }

        let loaded = runtime().with_artefact_directory(directory.path()).load(&guest());
        match (loaded.err(), refusal) {
            (None, None) => assert_eq!(files(directory.path(), "ended"), Vec::<PathBuf>::new()),
            (Some(error), Some(text)) => assert!(error.to_string().contains(text), "{error}"),
            (error, _) => panic!("after {ends} ends: {error:?}"),
        }
    }
}

#[test]
fn a_compilation_that_comes_to_its_end_clears_the_count() {
    let directory = tempfile::tempdir().unwrap();
    runtime().with_artefact_directory(directory.path()).load(&guest()).unwrap();
    let artefacts = files(directory.path(), "module");
    for _ in 0..5 {
        artefacts.iter().for_each(|path| fs::remove_file(path).unwrap());
        after_a_crash(directory.path(), &artefacts).load(&guest()).unwrap();
        assert_eq!(files(directory.path(), "ended"), Vec::<PathBuf>::new());
    }
}

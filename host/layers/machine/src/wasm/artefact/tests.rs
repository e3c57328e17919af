#![allow(clippy::unwrap_used)]

use super::*;
use crate::types::Level;
use crate::wasm::engine::{Codegen, Purpose};

fn target(purpose: Purpose) -> Target {
    Target::new(purpose, Codegen::Native, Level::NEWEST).unwrap()
}

/// Returns a large component with a function for each factor.
fn multiplying_by(factors: &[u32]) -> Vec<u8> {
    let function = |factor| {
        format!("(func (param i32) (result i32) (i32.mul (local.get 0) (i32.const {factor})))")
    };
    let functions: String = factors.iter().map(function).collect();
    let data = "x".repeat(LARGE_MODULE_BYTES);
    wat::parse_str(format!("(component (core module {functions} (data \"{data}\")))")).unwrap()
}

/// Compiles a component into a directory. Returns the file of its functions.
fn keep(target: &Target, bytes: &[u8], directory: &Path) -> PathBuf {
    let digest = ModuleDigest::of(bytes);
    let cache = Cache { directory, limits: &Default::default(), rule_settings: Vec::new() };
    component(target, digest, bytes, Some(&cache)).unwrap();
    path(target, digest, directory).with_extension(FUNCTIONS)
}

/// Returns the number of functions that are compiled, and checks that the cache changes no byte.
fn newly_compiled(target: &Target, bytes: &[u8], directory: &Path) -> usize {
    let functions = earlier_functions(target, bytes, directory).unwrap();
    let compiled = compile(target, bytes, Build::Plain, Some(&functions)).unwrap().1;
    assert!(compiled == compile(target, bytes, Build::Plain, None).unwrap().1);
    functions.count_new()
}

#[test]
fn only_changed_functions_are_compiled() {
    let (target, directory) = (target(Purpose::Apply), tempfile::tempdir().unwrap());
    keep(&target, &multiplying_by(&[3, 5, 7]), directory.path());
    for (factors, new) in [(&[7, 3, 5][..], 0), (&[3, 11, 7], 1), (&[13, 17, 3, 5, 7], 2)] {
        assert_eq!(newly_compiled(&target, &multiplying_by(factors), directory.path()), new);
    }
}

#[test]
fn a_module_keeps_its_functions_after_its_predecessor_is_removed() {
    let (target, directory) = (target(Purpose::Apply), tempfile::tempdir().unwrap());
    let [first, second, third] = [[3, 5], [3, 7], [3, 11]].map(|it| multiplying_by(&it));
    let removed = keep(&target, &first, directory.path());
    keep(&target, &second, directory.path());
    sweep(directory.path(), [&target].into_iter(), &[ModuleDigest::of(&second)].into()).unwrap();
    assert!(!removed.exists());
    assert_eq!(newly_compiled(&target, &third, directory.path()), 1);
}

#[test]
fn the_functions_of_an_installed_module_count_before_newer_ones() {
    let (target, directory) = (target(Purpose::Apply), tempfile::tempdir().unwrap());
    let installed = keep(&target, &multiplying_by(&[3, 5]), directory.path());
    fs::File::open(installed).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    for factor in (7..).step_by(2).take(FUNCTION_FILES_MAX) {
        let other = keep(&target, &multiplying_by(&[factor]), directory.path());
        fs::remove_file(other.with_extension("module")).unwrap();
    }
    assert_eq!(newly_compiled(&target, &multiplying_by(&[5, 3]), directory.path()), 0);
}

#[test]
fn damaged_functions_and_those_of_another_engine_are_not_used() {
    let (apply, directory) = (target(Purpose::Apply), tempfile::tempdir().unwrap());
    let bytes = multiplying_by(&[3, 5, 7]);
    let all = newly_compiled(&apply, &bytes, directory.path());
    keep(&target(Purpose::Read(1)), &bytes, directory.path());
    let path = keep(&apply, &bytes, directory.path());
    let mut file = fs::read(&path).unwrap();
    *file.last_mut().unwrap() ^= 1;
    fs::write(&path, file).unwrap();
    assert_eq!(newly_compiled(&apply, &bytes, directory.path()), all);
}

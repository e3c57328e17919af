//! The facts about the program's catalog that an upgrade needs. Asking would compile it.

use std::ops::Range;

pub const NAME: &str = "catalog";
/// Name and version.
pub const MODULE: &str = concat!("catalog@", env!("QUORATE_CATALOG_VERSION"));
pub const SCHEMA: u32 = 10;
/// The schemas that the catalog migrates, step by step while clients work.
pub const MIGRATES_FROM: Range<u32> = 1..SCHEMA;

#[cfg(feature = "lake")]
#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate::compile_cache::COMPILED_FOLDER;
    use quorate::wasm::{Runtime, RuntimeOptions};

    use super::*;

    #[test]
    fn the_catalog_says_the_same_of_itself() {
        let test = std::env::current_exe().unwrap();
        let compiled = test.ancestors().nth(5).unwrap().join(COMPILED_FOLDER);
        let runtime = Runtime::new(RuntimeOptions { read_slots: 1 }).unwrap();
        let module = runtime.with_artefact_directory(&compiled).load(crate::lake::CATALOG);
        let own = module.unwrap().description().clone();
        assert_eq!((own.name.as_str(), own.schema), (NAME, SCHEMA));
        assert_eq!(format!("{}@{}", own.name, own.version), MODULE);
        assert_eq!(own.migrates_from, Vec::from_iter(MIGRATES_FROM));
        assert_eq!(own.serves, own.migrates_from);
    }
}
